package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.client.job.JobReservation;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** What becomes of jobs and of their files. */
class WarmupJobsTest extends JobsInMemory {
  @Test
  void every_file_ends_cached_failed_or_skipped_and_has_its_reason() throws IOException {
    InodeId d = tree.directory(root, "d");
    tree.file(d, "empty", 0);
    InodeId small = tree.file(d, "small", 1000);
    InodeId large = tree.file(tree.directory(d, "deeper"), "large", 300L * MIB);
    InodeId bad = tree.file(d, "bad", 5);
    tree.other(d, "pipe", FileType.FIFO);
    tree.other(d, "socket", FileType.SOCKET);
    tree.other(d, "device", FileType.CHARACTER_DEVICE);
    tiers.failures.put(bad.value(), Integer.MAX_VALUE);

    WarmupJobStatus job = run(add(), "/d", "/none", "!elsewhere");

    assertThat(job.state()).isEqualTo(WarmupJobState.DONE);
    assertThat(job.filesTotal()).isEqualTo(4);
    assertThat(job.bytesTotal()).isEqualTo(1000 + 300L * MIB + 5);
    assertThat(job.filesCached()).isEqualTo(3);
    assertThat(job.bytesDone()).isEqualTo(1000 + 300L * MIB);
    assertThat(failed(job.id()))
        .containsOnlyKeys("/d/bad", "/none", "!elsewhere")
        .containsEntry("/none", "no such file or directory")
        .containsEntry("!elsewhere", "not in this mount");
    assertThat(failed(job.id()).get("/d/bad")).contains("is damaged");
    assertThat(skipped(job.id()))
        .isEqualTo(Map.of("/d/device", "a device", "/d/pipe", "a pipe", "/d/socket", "a socket"));
    assertThat(job.filesFailed()).isEqualTo(3);
    assertThat(job.filesSkipped()).isEqualTo(3);
    List<SliceBlockId> wanted = new ArrayList<>(FakeTree.blocksOf(small, 1000));
    wanted.addAll(FakeTree.blocksOf(large, 300L * MIB));
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).containsExactlyInAnyOrderElementsOf(wanted);
    assertThat(registry.counter("curvefs.warmup.files", "outcome", "failed").count()).isEqualTo(3);
  }

  @Test
  void only_warmups_with_failures_count_as_failed_also_after_a_remount() throws IOException {
    tree.file(root, "good", 10);
    run(add(), "/good");
    run(WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.DISK), "/none");
    assertThat(opened.get(0).recentlyFailedWarmups()).isZero();

    run(add(), "/good", "/none");
    opened.get(0).close();

    WarmupJobs remounted = open();
    assertThat(remounted.recentlyFailedWarmups()).isEqualTo(1);
    assertThat(remounted.runningWarmups()).isZero();
  }

  @Test
  void what_has_failed_is_tried_once_more_behind_all_others() throws IOException {
    List<InodeId> files = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      files.add(tree.file(root, "f%02d".formatted(i), 10));
    }
    tiers.failures.put(files.get(0).value(), 1);
    tiers.failures.put(files.get(1).value(), 2);

    WarmupJobStatus job = run(add(), "/");

    assertThat(failed(job.id())).containsOnlyKeys("/f01");
    assertThat(job.filesCached()).isEqualTo(19);
    assertThat(tiers.asked).hasSize(22);
    assertThat(tiers.asked.subList(20, 22).stream().map(SliceBlockId::slice))
        .containsExactlyInAnyOrder(files.get(0).value(), files.get(1).value());
  }

  @Test
  void blocks_of_a_file_that_is_tried_again_are_counted_once() throws IOException {
    InodeId file = tree.file(root, "f", 8 * MIB);
    tiers.failures.put(file.value(), 1); // one of its two blocks

    WarmupJobStatus job = run(add(), "/f");

    assertThat(job.filesCached()).isEqualTo(1);
    assertThat(job.bytesDone()).isEqualTo(8 * MIB);
    assertThat(job.bytesMoved()).isEqualTo(8 * MIB);
  }

  @Test
  void a_directory_that_cannot_be_listed_is_gone_on_with_where_it_failed() throws IOException {
    InodeId d = tree.directory(root, "d");
    for (int i = 0; i < 2 * FakeTree.PAGE; i++) {
      tree.file(d, "f%04d".formatted(i), 10);
    }
    tree.unlistable.put(d, new AtomicInteger(2)); // once while counting, once while warming

    WarmupJobStatus job = run(add(), "/d");

    assertThat(job.filesFailed()).isZero();
    assertThat(job.filesCached()).isEqualTo(2 * FakeTree.PAGE);
    assertThat(tiers.asked).as("no file twice").hasSize(2 * FakeTree.PAGE);
  }

  @Test
  void a_check_counts_whole_files_and_bytes_of_each_tier() throws IOException {
    tiers.tier(PersistentCacheTier.MEMCACHED, PLENTY);
    tree.file(root, "a", 6 * MIB);
    tree.file(root, "b", 100);
    assertThat(
            run(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.BOTH), "/a").state())
        .isEqualTo(WarmupJobState.DONE);
    tiers.evict(
        new SliceBlockId(tree.root().id().value() + 1, 0, 4 * MIB), PersistentCacheTier.MEMCACHED);

    WarmupJobStatus check =
        run(WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.BOTH), "/");

    assertThat(check.filesCached()).isEqualTo(2);
    assertThat(check.bytesDone()).isEqualTo(6 * MIB + 100);
    assertThat(check.tiers())
        .containsExactly(
            new WarmupTierUsage(PersistentCacheTier.DISK, 1, 6 * MIB, ""),
            new WarmupTierUsage(PersistentCacheTier.MEMCACHED, 0, 2 * MIB, ""));
  }

  @Test
  void memcached_is_asked_for_many_blocks_at_once_and_for_none_alone() throws IOException {
    tiers = new FakeTiers().tier(PersistentCacheTier.MEMCACHED, PLENTY);
    InodeId d = tree.directory(root, "d");
    for (int i = 0; i < 600; i++) {
      tree.file(d, "f" + i, 1000);
    }
    tree.file(d, "large", 200L * MIB); // begins with the last small ones, goes on alone
    int blocks = 600 + 50;
    int batches = 4;
    int passes = 2; // to warm, and to verify

    for (int run = 0; run < 2; run++) {
      WarmupJobStatus job =
          run(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/d");
      assertThat(job.state()).isEqualTo(WarmupJobState.DONE);
      assertThat(job.filesCached()).isEqualTo(601);
      assertThat(job.bytesMoved()).isEqualTo(run == 0 ? 600_000 + 200L * MIB : 0);
      assertThat(tiers.askedAlone).isEmpty();
      assertThat(tiers.asked).as("what was there is not touched again").hasSize(blocks);
      assertThat(tiers.presenceAsked).hasSizeLessThanOrEqualTo(passes * batches);
      assertThat(tiers.presenceAsked).allMatch(size -> size <= BlockPresencePrefetcher.BATCH_MAX);
      assertThat(tiers.presenceAsked.stream().mapToInt(size -> size).sum())
          .isEqualTo(passes * blocks);
      tiers.presenceAsked.clear();
    }
  }

  @Test
  void when_nobody_answers_what_is_there_each_block_finds_out_for_itself() throws IOException {
    tiers = new FakeTiers().tier(PersistentCacheTier.MEMCACHED, PLENTY);
    for (int i = 0; i < 20; i++) {
      tree.file(root, "f" + i, 1000);
    }
    tiers.presenceFails = true;
    WarmupJobStatus job =
        run(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/");
    assertThat(tiers.blocks(PersistentCacheTier.MEMCACHED)).hasSize(20);
    assertThat(Set.copyOf(tiers.askedAlone)).hasSize(20);
    assertThat(job.filesCached()).as("none could be verified").isZero();
    assertThat(job.filesFailed()).isEqualTo(20);
  }

  @Test
  void files_that_memcached_evicts_during_a_job_are_stored_again_or_reported() throws IOException {
    tiers = new FakeTiers().tier(PersistentCacheTier.MEMCACHED, PLENTY);
    tree.file(root, "kept", 1);
    tiers.evictions.put(tree.file(root, "evicted once", 10).value(), 1);
    tiers.evictions.put(tree.file(root, "always evicted", 100).value(), 1000);
    tiers.failures.put(tree.file(root, "damaged", 1000).value(), 1000);

    WarmupJobStatus job =
        run(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/");

    assertThat(tiers.blocks(PersistentCacheTier.MEMCACHED)).hasSize(2);
    assertThat(job.filesCached()).isEqualTo(2);
    assertThat(job.filesFailed()).isEqualTo(2);
    assertThat(job.bytesDone()).isEqualTo(11);
  }

  @Test
  void a_job_that_is_cancelled_ends_and_holds_nothing() throws Exception {
    for (int i = 0; i < 50; i++) {
      tree.file(root, "f" + i, 10);
    }
    tiers.allowed.drainPermits();
    tiers.allowed.release(5);
    WarmupJobs jobs = open();
    int id = begin(jobs, add(), "/");
    tiers.waiting.await();

    assertThat(jobs.cancel(id, 0)).isTrue();
    tiers.allowed.release(1000);

    assertThat(end(jobs, id).state()).isEqualTo(WarmupJobState.CANCELLED);
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).hasSizeLessThan(50);
    assertThat(tiers.held(PersistentCacheTier.DISK)).isEmpty();
    assertThat(jobs.cancel(999, 0)).isFalse();
  }

  @Test
  void a_job_is_seen_to_have_ended_once_it_holds_nothing_and_is_saved() throws Exception {
    tree.file(root, "f", 10);
    WarmupJobs jobs = open();
    List<WarmupJobState> seen = new CopyOnWriteArrayList<>();
    tiers.releasing = job -> seen.add(jobs.find(job).orElseThrow().status().state());

    WarmupJobStatus job = run(add(), "/f");

    assertThat(seen).containsExactly(WarmupJobState.RUNNING);
    Path saved = directory.resolve("jobs").resolve(job.id() + ".job");
    assertThat(WarmupJobStore.read(saved).status()).isEqualTo(job);
  }

  @Test
  void an_error_ends_its_job_as_broken() throws IOException {
    tree.file(root, "f", 10);
    tiers.defect = new StackOverflowError("made up");

    WarmupJobStatus job = run(add(), "/f");

    assertThat(job.state()).isEqualTo(WarmupJobState.BROKEN);
    assertThat(job.message()).contains("StackOverflowError", "made up");
  }

  @Test
  void a_job_that_waits_for_its_turn_is_cancelled_at_once() throws Exception {
    tree.file(root, "f", 10);
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    for (int i = 0; i < 8; i++) {
      begin(jobs, add(), "/f");
    }
    int waiting = begin(jobs, add(), "/f");

    assertThat(jobs.cancel(waiting, 0)).isTrue();

    assertThat(jobs.find(waiting).orElseThrow().status().state())
        .isEqualTo(WarmupJobState.CANCELLED);
    Path store = directory.resolve("jobs");
    assertThat(store.resolve(waiting + ".list")).doesNotExist();
    assertThat(WarmupJobStore.read(store.resolve(waiting + ".job")).status().state())
        .isEqualTo(WarmupJobState.CANCELLED);
  }

  @Test
  void a_check_and_an_eviction_wait_for_no_warmup() throws Exception {
    tree.file(root, "f", 10);
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    for (int i = 0; i < 9; i++) {
      begin(jobs, add(), "/f");
    }

    assertThat(
            run(WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.DISK), "/f")
                .filesCached())
        .isOne();
    assertThat(
            run(WarmupJobRequest.of(WarmupJobKind.EVICT, "", WarmupTierSelection.DISK), "/f")
                .filesCached())
        .isOne();
  }

  @Test
  void a_block_that_comes_after_its_job_was_given_up_is_not_held() throws Exception {
    tiers.allowed.drainPermits();
    try (WarmupEntryFile none = new WarmupEntryFile(directory.resolve("none"), 0)) {
      WarmupResults outcomes =
          new WarmupResults(none, none, new WarmupResults.WarmupCounters(registry));
      BlockWarmer warmer =
          new BlockWarmer(
              tiers,
              add(),
              new WarmupHoldLimiter(tiers, System::nanoTime).begin(7, add(), WarmupOwner.ROOT),
              JobReservation.unlimited(),
              new InFlightByteLimiter(32 * MIB),
              new ByteRateLimiter(0, System::nanoTime, nanos -> {}),
              outcomes,
              new CancellationToken(),
              null);
      InodeId file = tree.file(root, "f", 10);
      warmer
          .begin(new BlockListFetcher.TargetFile(ByteString.copyFromUtf8("/f"), file, 10))
          .part(FakeTree.part(file, 10));
      tiers.waiting.await();
      warmer.close(1);
      tiers.release(7);
      tiers.allowed.release(1);

      tiers.releases.acquire(2);
      assertThat(tiers.blocks(PersistentCacheTier.DISK)).hasSize(1);
      assertThat(tiers.held(PersistentCacheTier.DISK)).isEmpty();
    }
  }

  @Test
  void jobs_that_could_not_be_opened_are_opened_later() throws IOException {
    tree.file(root, "f", 10);
    WarmupJobStatus job = run(add(), "/f");
    opened.remove(0).close();
    Path jobs = directory.resolve("jobs");
    Path odd = Files.createDirectories(jobs.resolve("9.failed").resolve("odd"));
    SavedWarmupJob unfinished = WarmupJobStore.read(jobs.resolve(job.id() + ".job"));
    try (WarmupJobStore store = WarmupJobStore.open(jobs)) {
      store.save(withState(unfinished, 9, WarmupJobState.RUNNING));
    }
    assertThatThrownBy(this::open).isInstanceOf(IOException.class).hasMessageContaining("9.failed");

    Files.delete(odd);
    assertThat(open().find(job.id()).map(SavedWarmupJob::status)).contains(job);
  }

  private static SavedWarmupJob withState(SavedWarmupJob job, int id, WarmupJobState state) {
    WarmupJobStatus s = job.status();
    return new SavedWarmupJob(
        new WarmupJobStatus(
            id, s.request(), state, s.createdSeconds(), 0, 0, 0, 0, 0, 0, 0, 0, 0, "", List.of()),
        job.origin(),
        job.owner());
  }

  @Test
  void an_interrupted_job_is_gone_on_with_and_an_ended_one_is_remembered() throws Exception {
    for (int i = 0; i < 50; i++) {
      tree.file(root, "f" + i, 10);
    }
    WarmupJobs first = open();
    WarmupJobStatus ended = run(add(), "/f0");
    tiers.allowed.drainPermits();
    // Transfers in flight finish despite the interruption, so there must be fewer than files.
    WarmupJobRequest fewThreads =
        new WarmupJobRequest(
            WarmupJobKind.ADD, "", add().storage(), 4, 0, false, false, WarmupShare.ALL, 0);
    int id = begin(first, fewThreads, "/");
    tiers.waiting.await();
    Path crashed = copy(directory.resolve("jobs"), directory.resolve("crashed"));
    Thread closing =
        new Thread(
            () -> {
              try {
                first.close();
              } catch (IOException e) {
                throw new AssertionError(e);
              }
            });
    closing.start();
    awaitEnding(first);
    tiers.allowed.release(1000);
    closing.join();
    assertThat(first.find(id).orElseThrow().status().state().isEnd()).as("interrupted").isFalse();
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).hasSizeLessThan(50);

    for (Path where : List.of(directory.resolve("jobs"), crashed)) {
      WarmupJobs next = open(where);
      assertThat(next.find(ended.id()).map(SavedWarmupJob::status).orElseThrow()).isEqualTo(ended);
      assertThat(end(next, id).state()).isEqualTo(WarmupJobState.DONE);
      assertThat(next.find(id).orElseThrow().status().filesCached()).isEqualTo(50);
      assertThat(begin(next, add(), "/f0")).isGreaterThan(id);
    }
  }

  /** Once it refuses jobs, those that run have been told to end. */
  private void awaitEnding(WarmupJobs jobs) {
    while (true) {
      try {
        begin(
            jobs, WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/f");
      } catch (IOException e) {
        if ("the mount is shutting down".equals(e.getMessage())) {
          return;
        }
      }
      pause();
    }
  }

  private static Path copy(Path from, Path to) throws IOException {
    Files.createDirectory(to);
    try (var files = Files.list(from)) {
      for (Path file : files.toList()) {
        Files.copy(file, to.resolve(file.getFileName()));
      }
    }
    return to;
  }

  @Test
  void another_process_cannot_have_the_same_jobs() throws IOException {
    open();
    assertThatThrownBy(this::open)
        .hasMessageContaining("is still running")
        .hasMessageContaining(directory.toString());
  }

  @Test
  void a_huge_directory_is_never_far_ahead_of_the_blocks() throws Exception {
    int files = 50_000;
    tree.hugeDirectory(root, "huge", files);
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    int id = begin(jobs, add(), "/huge");
    tiers.waiting.await();
    long counted = files; // the first pass lists everything once
    for (int allowed = 0; allowed < files; allowed += 10_000) {
      tiers.allowed.release(10_000);
      while (tiers.askedFor() < allowed + 10_000) {
        pause();
      }
      // the queued transfers, five batches of block lists, and two pages
      assertThat(tree.filesListed.get() - counted - tiers.askedFor())
          .isLessThanOrEqualTo(4L * WarmupJobRequest.THREADS_DEFAULT + 5 * 256 + 2 * FakeTree.PAGE);
    }

    WarmupJobStatus job = end(jobs, id);
    assertThat(job.filesCached()).isEqualTo(files);
    assertThat(tree.partRequests.get()).isLessThanOrEqualTo(files / 256 + 1);
  }

  @Test
  void a_file_that_changes_is_read_again_and_given_up_when_it_never_rests() throws IOException {
    InodeId restless = tree.file(root, "restless", 300L * MIB);
    tree.restless.put(restless, new AtomicInteger());
    tree.file(root, "quiet", 300L * MIB);

    WarmupJobStatus job = run(add(), "/");

    assertThat(skipped(job.id())).isEqualTo(Map.of("/restless", WarmupFailureReasons.CHANGED));
    assertThat(job.filesCached()).isEqualTo(1);
    assertThat(job.bytesDone()).isBetween(300L * MIB, job.bytesTotal());
  }

  @Test
  void symbolic_links_are_followed_within_the_mount() throws IOException {
    InodeId d = tree.directory(root, "d");
    InodeId data = tree.directory(root, "data");
    tree.file(data, "f", 10);
    tree.link(d, "relative", "../data/f");
    tree.link(d, "absolute", "/mnt/data");
    tree.link(d, "again", "../data");
    tree.link(d, "outside", "/etc/passwd");
    tree.link(d, "above", "../../x");
    tree.link(d, "dangling", "nothing");
    tree.link(d, "loop", ".");
    tree.link(d, "l1", "relative");
    tree.link(d, "l2", "l1");
    tree.link(d, "l3", "l2");
    tree.link(d, "l4", "l3");
    tree.link(d, "self", "self");

    WarmupJobStatus job = run(add(), "/d");

    assertThat(skipped(job.id()))
        .containsOnlyKeys(
            "/d/again", "/d/outside", "/d/above", "/d/dangling", "/d/loop", "/d/self");
    assertThat(job.filesCached()).as("relative, absolute/f, l1, l2, l3, l4").isEqualTo(6);
    assertThat(job.filesFailed()).isZero();
  }

  @Test
  void a_file_that_vanishes_before_its_turn_is_skipped() throws Exception {
    tree.file(root, "a", 10);
    tree.file(root, "b", 10);
    tiers.failures.put(root.value() + 1, Integer.MAX_VALUE);
    tiers.allowed.drainPermits();
    tiers.allowed.release(1);
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 0), "/a", "/b");
    tiers.waiting.await();
    tree.remove(root, "a"); // has failed once
    tiers.allowed.release(10);

    WarmupJobStatus job = end(jobs, id);
    assertThat(job.filesFailed() + job.filesSkipped() + job.filesCached()).isEqualTo(2);
    assertThat(skipped(id)).isEqualTo(Map.of("/a", WarmupFailureReasons.VANISHED));
  }

  @Test
  void shares_cover_every_chunk_exactly_once() throws IOException {
    long length = 1000L * MIB;
    List<SliceBlockId> wanted = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      wanted.addAll(FakeTree.blocksOf(tree.file(root, "small" + i, 10), 10));
    }
    wanted.addAll(FakeTree.blocksOf(tree.file(root, "large", length), length));
    long files = 0;
    for (int host = 1; host <= 3; host++) {
      WarmupJobStatus job = run(with(false, false, new WarmupShare(host, 3), 0), "/");
      assertThat(job.filesCached()).isEqualTo(job.filesTotal()).isPositive();
      assertThat(job.bytesDone()).isEqualTo(job.bytesTotal());
      files += job.filesTotal();
    }

    assertThat(files).as("the large one is shared by all").isEqualTo(40 + 3);
    assertThat(tiers.asked).containsExactlyInAnyOrderElementsOf(wanted);
  }

  @Test
  void the_number_of_jobs_is_bounded_and_a_missing_tier_is_named() throws IOException {
    tree.file(root, "f", 10);
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    for (int i = 0; i < 64; i++) {
      begin(jobs, add(), "/f");
    }
    assertThatThrownBy(() -> begin(jobs, add(), "/f")).hasMessageContaining("64 jobs");
    assertThatThrownBy(
            () ->
                begin(
                    jobs,
                    WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED),
                    "/f"))
        .hasMessageContaining("no memcached servers");
  }

  @Test
  void the_end_of_a_warmup_is_remembered_however_often_somebody_looks() throws Exception {
    tree.file(root, "f", 10);
    int warmup = run(add(), "/f").id();
    for (int i = 0; i < 70; i++) {
      run(WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.DISK), "/f");
    }
    assertThat(opened.get(0).find(warmup).map(SavedWarmupJob::status)).isPresent();
  }

  @Test
  void what_a_server_loses_while_a_job_runs_is_brought_again() throws Exception {
    tiers = new FakeTiers().tier(PersistentCacheTier.MEMCACHED, PLENTY);
    InodeId first = tree.file(root, "f000", 10);
    for (int i = 1; i < 300; i++) {
      tree.file(root, "f%03d".formatted(i), 10);
    }
    tiers.allowed.drainPermits();
    WarmupJobs jobs = open();
    int id =
        begin(jobs, WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/");
    tiers.allowed.release(200);
    while (tiers.askedFor() < 200) {
      pause();
    }
    synchronized (tiers) {
      tiers.failures.put(first.value(), 1); // and a failure is retried then too
    }
    tiers.lose(PersistentCacheTier.MEMCACHED);
    synchronized (tiers) {
      tiers.failures.put(first.value(), 1); // then too, what fails is tried once more
    }
    tiers.allowed.release(1_000);

    assertThat(end(jobs, id).filesCached()).isEqualTo(300);
    assertThat(tiers.blocks(PersistentCacheTier.MEMCACHED)).hasSize(300);
  }

  @Test
  void a_tier_that_is_full_or_does_not_answer_keeps_nothing_from_the_other() throws IOException {
    tiers = FakeTiers.disk(4 * MIB).tier(PersistentCacheTier.MEMCACHED, PLENTY);
    for (int i = 0; i < 4; i++) {
      tree.file(root, "f" + i, 4 * MIB);
    }
    WarmupJobRequest both =
        new WarmupJobRequest(
            WarmupJobKind.ADD,
            "test",
            WarmupTierSelection.BOTH,
            1,
            0,
            false,
            true,
            WarmupShare.ALL,
            0);
    assertThat(run(both, "/").filesFailed()).isEqualTo(3);
    assertThat(tiers.blocks(PersistentCacheTier.MEMCACHED)).hasSize(4);

    tiers.silent = PersistentCacheTier.MEMCACHED;
    WarmupJobStatus check =
        run(WarmupJobRequest.of(WarmupJobKind.CHECK, "", WarmupTierSelection.BOTH), "/");
    assertThat(check.filesFailed()).isZero();
    assertThat(check.tiers())
        .containsExactly(
            new WarmupTierUsage(PersistentCacheTier.DISK, 1, 4 * MIB, ""),
            new WarmupTierUsage(PersistentCacheTier.MEMCACHED, 0, 0, "does not answer"));
  }

  @Test
  void memcached_servers_that_do_not_answer_are_named_as_such() throws IOException {
    tiers.tier(PersistentCacheTier.MEMCACHED, 0);
    tree.file(root, "f", 10);

    WarmupJobStatus job =
        run(WarmupJobRequest.of(WarmupJobKind.ADD, "", WarmupTierSelection.MEMCACHED), "/f");

    assertThat(job.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(job.message()).startsWith("none of the memcached servers responds");
  }

  @Test
  void a_file_on_volumes_that_changes_or_vanishes_during_its_transfer_is_skipped()
      throws IOException {
    tiers.refusals.put(tree.file(root, "log", 10).value(), ErrorCode.CHANGED);
    tiers.refusals.put(tree.file(root, "gone", 10).value(), ErrorCode.ENOENT);

    WarmupJobStatus job = run(add(), "/");

    assertThat(job.filesFailed()).isZero();
    assertThat(skipped(job.id()))
        .isEqualTo(
            Map.of("/log", WarmupFailureReasons.CHANGED, "/gone", WarmupFailureReasons.VANISHED));
  }
}
