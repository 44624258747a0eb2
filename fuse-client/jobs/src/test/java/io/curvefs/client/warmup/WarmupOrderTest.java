package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupHold;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.job.JobReservation;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Jobs that run ahead of a reader. */
class WarmupOrderTest extends JobsInMemory {
  @Test
  void in_a_known_order_the_window_is_kept_and_what_was_read_is_evicted() throws Exception {
    List<InodeId> files = new ArrayList<>();
    StringBuilder paths = new StringBuilder();
    for (int i = 0; i < 40; i++) {
      String name = "f%02d".formatted(i);
      files.add(tree.file(root, name, 4 * MIB));
      paths.append('/').append(name).append('\0');
    }
    SliceBlockId pinned = new SliceBlockId(files.get(7).value(), 0, 4 * MIB);
    tiers.warm(pinned, PersistentCacheTier.DISK, new WarmupHold(1_000, true));
    tiers.asked.clear();
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 32 * MIB), paths.toString());
    for (int i = 0; i < 40; i++) {
      InodeId file = files.get(i);
      while (!tiers
          .blocks(PersistentCacheTier.DISK)
          .contains(new SliceBlockId(file.value(), 0, 4 * MIB))) {
        pause();
      }
      assertThat(tiers.blocks(PersistentCacheTier.DISK)).hasSizeLessThanOrEqualTo(32 / 4 + 1);
      jobs.opened(file);
      jobs.closed(file);
    }

    assertThat(end(jobs, id).filesCached()).isEqualTo(40);
    assertThat(tiers.asked).hasSize(40);
    assertThat(tiers.blocks(PersistentCacheTier.DISK))
        .as("what somebody has pinned stays")
        .contains(pinned);
  }

  @Test
  void only_files_that_the_job_fetched_are_evicted() throws Exception {
    InodeId warmed = tree.file(root, "warmed", MIB);
    InodeId cold = tree.file(root, "cold", MIB);
    InodeId last = tree.file(root, "last", MIB);
    run(add(), "/warmed");
    WarmupJobs jobs = opened.get(0);

    int id = begin(jobs, with(false, false, WarmupShare.ALL, MIB), "/warmed", "/cold", "/last");
    int cached = 0;
    for (InodeId file : List.of(warmed, cold)) {
      cached++;
      while (jobs.find(id).orElseThrow().status().filesCached() < cached) {
        pause();
      }
      assertThat(tiers.held(PersistentCacheTier.DISK))
          .containsExactly(new SliceBlockId(file.value(), 0, MIB));
      jobs.opened(file);
      jobs.closed(file);
    }

    assertThat(end(jobs, id).filesCached()).isEqualTo(3);
    assertThat(tiers.blocks(PersistentCacheTier.DISK))
        .map(SliceBlockId::slice)
        .containsExactlyInAnyOrder(warmed.value(), last.value());
  }

  @Test
  void a_reader_that_is_faster_is_overtaken_in_turn() throws Exception {
    List<InodeId> files = new ArrayList<>();
    StringBuilder paths = new StringBuilder();
    for (int i = 0; i < 200; i++) {
      String name = "f%03d".formatted(i);
      files.add(tree.file(root, name, 4 * MIB));
      paths.append('/').append(name).append('\0');
    }
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 32 * MIB), paths.toString());
    while (tiers.askedFor() < 8) {
      pause();
    }
    for (int i = 150; i < 200; i++) {
      jobs.opened(files.get(i));
      jobs.closed(files.get(i));
    }

    WarmupJobStatus job = end(jobs, id);
    assertThat(job.filesCached() + job.filesSkipped()).isEqualTo(200);
    assertThat(skipped(id).values()).containsOnly("read before its turn came");
    assertThat(tiers.asked).doesNotContain(new SliceBlockId(files.get(100).value(), 0, 4 * MIB));
  }

  /** As a PyTorch DataLoader does: batch by batch, each by the next worker, all at once. */
  @Test
  void what_several_workers_read_in_batches_is_there_when_its_turn_comes() throws Exception {
    int workers = 4;
    int batch = 64;
    List<InodeId> files = new ArrayList<>();
    StringBuilder paths = new StringBuilder();
    for (int i = 0; i < 12 * workers * batch; i++) {
      String name = "f%04d".formatted(i);
      files.add(tree.file(root, name, MIB));
      paths.append('/').append(name).append('\0');
    }
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 300 * MIB), paths.toString());
    for (int round = 0; round < 12; round++) {
      for (int step = 0; step < batch + workers * 8; step++) {
        for (int worker = 0; worker < workers; worker++) {
          int at = step - (workers - 1 - worker) * 8; // the last one begins first
          if (at >= 0 && at < batch) {
            InodeId file = files.get((round * workers + worker) * batch + at);
            while (!tiers
                .blocks(PersistentCacheTier.DISK)
                .contains(new SliceBlockId(file.value(), 0, MIB))) {
              pause();
            }
            jobs.opened(file);
            jobs.closed(file);
          }
        }
      }
    }

    assertThat(end(jobs, id).filesCached()).isEqualTo(files.size());
    assertThat(tiers.asked).as("each once").hasSize(files.size());
  }

  /** As after a checkpoint: more files lie between than a job knows at a time. */
  @Test
  @Tag("extended")
  void a_reader_that_begins_far_beyond_is_found() throws Exception {
    int count = 60_000;
    List<InodeId> files = new ArrayList<>();
    StringBuilder paths = new StringBuilder();
    for (int i = 0; i < count; i++) {
      String name = "f%05d".formatted(i);
      files.add(tree.file(root, name, MIB));
      paths.append('/').append(name).append('\0');
    }
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 32 * MIB), paths.toString());
    while (tiers.askedFor() < 32) {
      pause();
    }
    for (int i = count - 40; i < count - 20; i++) {
      jobs.opened(files.get(i));
    }
    passed.addAndGet(TimeUnit.SECONDS.toNanos(10));

    assertThat(end(jobs, id).filesCached()).isBetween(32L + 20, 32L + 40);
    assertThat(tiers.asked).contains(new SliceBlockId(files.get(count - 1).value(), 0, MIB));
  }

  @Test
  void a_job_whose_reader_is_gone_ends_and_keeps_no_other_waiting() throws Exception {
    List<String> paths = new ArrayList<>();
    for (int i = 0; i < 20; i++) {
      tree.file(root, "f" + i, 4 * MIB);
      paths.add("/f" + i);
    }
    WarmupJobs jobs = open();
    List<Integer> ids = new ArrayList<>();
    for (int i = 0; i < 9; i++) {
      ids.add(
          begin(jobs, with(false, false, WarmupShare.ALL, 8 * MIB), paths.toArray(new String[0])));
    }
    assertThat(run(add(), "/f0").state()).isEqualTo(WarmupJobState.DONE);

    while (tiers.askedFor() < 9 * 2 + 1) { // then each has its window, and it is full
      pause();
    }
    passed.addAndGet(OrderedPrefetchWindow.READER_IDLE_TIMEOUT.toNanos() + 1);
    for (int id : ids) {
      WarmupJobStatus job = end(jobs, id);
      assertThat(job.state()).isEqualTo(WarmupJobState.CANCELLED);
      assertThat(job.message()).isEqualTo("the reader made no progress for 3 hours");
    }
    assertThat(tiers.held(PersistentCacheTier.DISK)).isEmpty();
  }

  @Test
  void one_open_far_ahead_is_not_the_reader() throws Exception {
    List<InodeId> files = new ArrayList<>();
    List<String> paths = new ArrayList<>();
    for (int i = 0; i < 200; i++) {
      String name = "f%03d".formatted(i);
      files.add(tree.file(root, name, 4 * MIB));
      paths.add("/" + name);
    }
    WarmupJobs jobs = open();
    int id =
        begin(jobs, with(false, false, WarmupShare.ALL, 32 * MIB), paths.toArray(new String[0]));
    while (tiers.askedFor() < 8) {
      pause();
    }
    jobs.opened(files.get(150));
    jobs.closed(files.get(150));
    for (int i = 0; i < 200; i++) {
      InodeId file = files.get(i);
      while (i != 150
          && !tiers
              .blocks(PersistentCacheTier.DISK)
              .contains(new SliceBlockId(file.value(), 0, 4 * MIB))) {
        pause();
      }
      jobs.opened(file);
      jobs.closed(file);
    }

    assertThat(end(jobs, id).filesCached()).isEqualTo(199);
    assertThat(skipped(id)).containsOnlyKeys("/f150");
  }

  private OrderedPrefetchWindow window(long bytesMax) {
    return new OrderedPrefetchWindow(
        1,
        bytesMax,
        tiers,
        directory.resolve("no-manifest"),
        JobReservation.unlimited(),
        new CancellationToken(),
        System::nanoTime);
  }

  private static BlockListFetcher.TargetFile target(InodeId file, long length) {
    return new BlockListFetcher.TargetFile(ByteString.copyFromUtf8("/f"), file, length);
  }

  @Test
  void what_was_read_while_its_blocks_were_on_their_way_is_evicted_with_all_of_them()
      throws Exception {
    OrderedPrefetchWindow window = window(10);
    InodeId first = new InodeId(11);
    SliceBlockId block = new SliceBlockId(11, 0, 10);
    OrderedPrefetchWindow.WindowEntry ahead = window.admit(target(first, 10));
    window.addBlocks(ahead, List.of(block));
    window.opened(first);
    window.closed(first); // read before its block was there
    CompletableFuture<OrderedPrefetchWindow.WindowEntry> second =
        CompletableFuture.supplyAsync(
            () -> {
              try {
                return window.admit(target(new InodeId(12), 10));
              } catch (InterruptedException e) {
                throw new AssertionError(e);
              }
            });
    tiers.warm(block, PersistentCacheTier.DISK, new WarmupHold(1, false));
    window.markTransfersDone(ahead);

    assertThat(second.get()).isNotNull();
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).isEmpty();
    assertThat(window.describe()).startsWith("1 files ahead");
  }

  @Test
  void files_without_bytes_fill_the_window_too() throws Exception {
    OrderedPrefetchWindow window = window(10);
    for (int i = 0; i < OrderedPrefetchWindow.FILES_MAX + 1000; i++) {
      InodeId file = new InodeId(i + 11);
      window.markTransfersDone(window.admit(target(file, 0)));
      window.closed(file);
      assertThat(window.files()).isLessThanOrEqualTo(OrderedPrefetchWindow.FILES_MAX);
    }
  }

  @Test
  void a_window_is_charged_with_the_files_that_are_in_it() throws IOException {
    tiers = FakeTiers.disk(MIB);
    String[] paths = new String[2000]; // 4 MiB with what each takes beside its bytes
    for (int i = 0; i < paths.length; i++) {
      tree.file(root, "f%04d".formatted(i), 500);
      paths[i] = "/f%04d".formatted(i);
    }
    WarmupJobs jobs = open();
    int id = begin(jobs, with(false, false, WarmupShare.ALL, 100_000), paths);
    while (tiers.askedFor() == 0 && !jobs.find(id).orElseThrow().status().state().isEnd()) {
      pause();
    }

    assertThat(jobs.find(id).orElseThrow().status().state()).isEqualTo(WarmupJobState.RUNNING);
  }
}
