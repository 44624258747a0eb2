package io.curvefs.client.file.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.object.FileExtentCache;
import io.curvefs.client.file.object.ObjectIoContext;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.TailMerger;
import io.curvefs.client.file.object.UncommittedFileWrites;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.file.writeback.journal.NewBlock;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ListResponse;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.PrefixListing.Position;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.testing.BlockedThreads;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Uploads from a journal to a bucket whose puts end when the test says so. */
@Timeout(120)
class StagedUploadsTest {
  private static final InodeId INODE = new InodeId(5);
  private static final int UNDER_WAY_MAX = 64;
  private static final WallClock CLOCK = () -> Timestamp.newBuilder().setSeconds(7).build();

  private final LossySegments segments = new LossySegments();
  private final HeldPuts objects = new HeldPuts();
  private final HandTimer timer = new HandTimer();
  private final BlockingQueue<Runnable> background = new LinkedBlockingQueue<>();
  private final PagePool pool = new PagePool(32 << 20);
  private final Map<SliceBlockId, byte[]> copies = new HashMap<>();
  private boolean isCpuShort = true;
  private Journal journal;
  private JournalUploadQueue uploads;
  private ObjectIoContext store;
  private UncommittedFileWrites state;
  private JournaledBlockUploader commits;

  /** Puts that wait for the test. */
  private static final class HeldPuts implements ObjectStore {
    record Put(String key, CompletableFuture<Void> end) {}

    final BlockingQueue<Put> puts = new LinkedBlockingQueue<>();

    volatile long windowBytes;

    @Override
    public long uploadWindowBytes() {
      return windowBytes;
    }

    Put await() throws InterruptedException {
      Put put = puts.poll(60, TimeUnit.SECONDS);
      assertThat(put).as("a put").isNotNull();
      return put;
    }

    @Override
    public CompletableFuture<Void> put(String key, List<ByteBuffer> body) {
      Put put = new Put(key, new CompletableFuture<>());
      puts.add(put);
      return put.end;
    }

    @Override
    public void get(String key, int objectLength, int offset, int length, List<ByteBuffer> into) {
      throw new UnsupportedOperationException();
    }

    @Override
    public void delete(Collection<String> keys) {}

    @Override
    public ListResponse requestListing(String prefix, Position from, int limit) {
      throw new UnsupportedOperationException();
    }

    @Override
    public ObjectStoreMetrics metrics() {
      throw new UnsupportedOperationException();
    }

    @Override
    public void close() {}
  }

  /** Time that passes by hand. */
  private static final class HandTimer extends ScheduledThreadPoolExecutor {
    final BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();

    HandTimer() {
      super(1);
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
      tasks.add(task);
      return null;
    }
  }

  @BeforeEach
  void open() throws IOException {
    journal =
        Journal.open(segments, new UUID(1, 2), 64 << 20, true, CLOCK, Scheduler.SYSTEM, () -> {});
    uploads = newQueue(withCores(4, System::nanoTime), journal); // one reader keeps the order
    DirtyMemoryLimiter buffer =
        new DirtyMemoryLimiter(new PagePool(1 << 20), 1 << 20, Duration.ofSeconds(200));
    store =
        new ObjectIoContext(
            null,
            null,
            MountState.inMemory(),
            objects,
            null,
            buffer,
            null,
            "uuid",
            CLOCK,
            Scheduler.SYSTEM,
            background::add,
            background::add,
            null,
            new TailMerger(null, Scheduler.SYSTEM, Runnable::run),
            null,
            new AtomicLong(),
            new PageChecksums());
    state =
        new UncommittedFileWrites(
            store, INODE, new FileExtentCache(null, Scheduler.SYSTEM, INODE, null));
    commits =
        new JournaledBlockUploader(store, INODE, null, state, uploads, null, null, inode -> {});
  }

  private JournalUploadQueue newQueue(Scheduler scheduler, Journal... journals) {
    return new JournalUploadQueue(
        new JournalSet(List.of(journals), false),
        objects,
        pool,
        4 * JournalUploadQueue.BYTES_MIN,
        this::copy,
        (id, content) -> objects.put(Long.toString(id.slice()), content),
        CLOCK,
        scheduler,
        () -> isCpuShort,
        Duration.ofSeconds(30),
        JournalUploadQueue.PAUSE_MIN,
        timer);
  }

  @AfterEach
  void close() throws IOException {
    uploads.close();
    journal.close();
    timer.shutdownNow();
  }

  private PagedBytes copy(SliceBlockId id) throws IOException {
    byte[] bytes = copies.get(id);
    if (bytes == null) {
      throw new IOException("nowhere else");
    }
    return PagedBytes.fill(pool, bytes.length, Duration.ZERO, into -> into.get(0).put(bytes));
  }

  /** A block of {@link #INODE} that is safe in the journal, and not handed on. */
  private PendingBlock staged(long slice) {
    PendingBlock block = journaled(slice);
    adopt(commits, List.of(block));
    return block;
  }

  private static void adopt(JournaledBlockUploader file, List<PendingBlock> blocks) {
    file.journaled.recover(blocks);
    var unused = file.journaled.reconciled(List.of(), Map.of());
  }

  private PendingBlock journaled(long slice) {
    return journaled(slice, CLOCK.now());
  }

  private PendingBlock journaled(long slice, Timestamp written) {
    byte[] bytes = {1, 2, 3, (byte) slice};
    SliceBlockId id = new SliceBlockId(slice, 0, bytes.length);
    List<Extent> extents =
        List.of(
            Extent.newBuilder()
                .setLength(bytes.length)
                .setSlice(slice)
                .setSliceLength(bytes.length)
                .build());
    CompletableFuture<Void> safe = new CompletableFuture<>();
    long sequence =
        journal
            .append(
                new NewBlock(
                    INODE,
                    id,
                    0,
                    extents,
                    bytes.length,
                    CLOCK.now(),
                    0,
                    -1,
                    BlockPlacement.AT_OFFSET,
                    -1,
                    0),
                List.of(ByteBuffer.wrap(bytes)),
                failure -> safe.complete(null))
            .orElseThrow();
    safe.join();
    return JournaledBlockUploader.recovered(
        new StagedBlock(
            journal.writerId(),
            sequence,
            0,
            INODE,
            id,
            0,
            extents,
            bytes.length,
            written,
            written,
            0,
            -1,
            BlockPlacement.AT_OFFSET,
            false,
            -1,
            0));
  }

  private static void fail(HeldPuts.Put put) {
    put.end().completeExceptionally(new IOException("injected"));
  }

  @Test
  void a_block_with_a_new_name_is_uploaded_although_the_old_one_was_to_be_tried_again()
      throws Exception {
    PendingBlock old = staged(1);
    uploads.add(commits, old);
    fail(objects.await());
    Runnable again = timer.tasks.take();
    Map<Long, HeldPuts.Put> underWay = new HashMap<>();
    for (long slice = 2; slice < 2 + UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
      underWay.put(slice, objects.await());
    }
    commits.applyReconciliation(List.of(), Map.of(old, old.renamed(100)));
    again.run();
    underWay.values().forEach(put -> put.end().complete(null));
    assertThat(objects.await().key()).isEqualTo("100");
  }

  @Test
  void uploads_in_flight_follow_the_window_of_the_store_within_the_budget() throws Exception {
    objects.windowBytes = JournalUploadQueue.BYTES_MIN;
    for (long slice = 1; slice <= 5 * UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
    }
    HeldPuts.Put first = awaitExactly(2 * UNDER_WAY_MAX);

    objects.windowBytes = 1L << 30;
    first.end().complete(null);
    awaitExactly(2 * UNDER_WAY_MAX + 1);
  }

  private static Scheduler withCores(int cores, LongSupplier nanoTime) {
    InvocationHandler host =
        (proxy, method, arguments) ->
            switch (method.getName()) {
              case "nanoTime" -> nanoTime.getAsLong();
              case "cores" -> cores;
              default -> method.invoke(Scheduler.SYSTEM, arguments);
            };
    return (Scheduler)
        Proxy.newProxyInstance(
            Scheduler.class.getClassLoader(), new Class<?>[] {Scheduler.class}, host);
  }

  /** Replaces the queue with that of a host with 16 cores, on which a save never ends. */
  private void beginSave() {
    uploads.close();
    uploads = newQueue(withCores(16, () -> 0), journal);
    uploads.onJournaled(journal, (int) SaveDetector.BYTES_MIN);
    for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
    }
  }

  @Test
  void uploads_do_not_yield_to_a_save_that_has_enough_cpu_time_and_disk_bandwidth()
      throws Exception {
    isCpuShort = false;
    beginSave();
    awaitExactly(UNDER_WAY_MAX);
  }

  @Test
  void a_large_host_reads_on_many_threads_and_a_hung_disk_holds_up_no_other() throws Exception {
    CountDownLatch hung = new CountDownLatch(4); // of 8 readers for 32 cores
    CompletableFuture<Void> resumed = new CompletableFuture<>();
    try (Journal other =
        Journal.open(
            new LossySegments(),
            new UUID(1, 2),
            64 << 20,
            true,
            CLOCK,
            Scheduler.SYSTEM,
            () -> {})) {
      uploads.close();
      uploads = newQueue(withCores(32, System::nanoTime), journal, other);
      BlockOwner onHungDisk =
          new BlockOwner() {
            @Override
            public Journal journal() {
              return other;
            }

            @Override
            public boolean isWanted(PendingBlock block) {
              hung.countDown();
              resumed.join();
              return false;
            }

            @Override
            public void uploadedFromJournal(PendingBlock block, boolean good) {}

            @Override
            public void checkFileExists() {}
          };
      for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
        uploads.add(onHungDisk, journaled(slice));
      }
      hung.await();
      for (long slice = 101; slice <= 100 + UNDER_WAY_MAX; slice++) {
        uploads.add(commits, staged(slice));
      }
      awaitExactly(UNDER_WAY_MAX - 4);
    } finally {
      resumed.complete(null);
    }
  }

  @Test
  void uploads_yield_to_a_save_until_somebody_waits_for_them() throws Exception {
    beginSave();
    awaitExactly(UNDER_WAY_MAX / 3); // two full blocks

    uploads.prioritize(commits);
    awaitExactly(UNDER_WAY_MAX - UNDER_WAY_MAX / 3);
  }

  @Test
  void uploads_yield_to_a_save_until_the_journal_is_half_full() throws Exception {
    beginSave();
    awaitExactly(UNDER_WAY_MAX / 3);

    for (int slice = 100; slice < 109; slice++) {
      SliceBlockId id = new SliceBlockId(slice, 0, SliceBlockId.BYTES_MAX);
      CompletableFuture<IOException> failure = new CompletableFuture<>();
      var block =
          new NewBlock(
              INODE, id, 0, List.of(), 0, CLOCK.now(), 0, -1, BlockPlacement.AT_OFFSET, -1, 0);
      assertThat(
              journal.append(block, List.of(ByteBuffer.allocate(id.length())), failure::complete))
          .isPresent();
      assertThat(failure.join()).isNull();
    }
    uploads.onJournaled(journal, SliceBlockId.BYTES_MAX);
    awaitExactly(UNDER_WAY_MAX - UNDER_WAY_MAX / 3);
  }

  /** Returns the first of the puts. */
  private HeldPuts.Put awaitExactly(int count) throws InterruptedException {
    HeldPuts.Put first = objects.await();
    for (int i = 1; i < count; i++) {
      objects.await();
    }
    Thread uploader =
        Thread.getAllStackTraces().keySet().stream()
            .filter(thread -> thread.getName().startsWith("writeback-upload"))
            .max(Comparator.comparingLong(Thread::getId))
            .orElseThrow();
    while (!BlockedThreads.waitsOn(uploader, JournalUploadQueue.class)) {
      Thread.sleep(1);
    }
    assertThat(objects.puts).as("further puts").isEmpty();
    return first;
  }

  @Test
  void an_old_backlog_does_not_throttle_writers_while_uploads_succeed() throws Exception {
    List<PendingBlock> old =
        List.of(journaled(1), journaled(2, Timestamp.newBuilder().setSeconds(-1000).build()));
    adopt(commits, old);
    old.forEach(block -> uploads.add(commits, block));
    HeldPuts.Put first = objects.await();
    objects.await(); // the uploader is listening for the end of the first
    first.end().complete(null);

    uploads.throttle();
    assertThat(uploads.usage().throttled()).isZero();
  }

  @Test
  void what_was_written_first_is_uploaded_first() throws Exception {
    Deque<HeldPuts.Put> underWay = new ArrayDeque<>();
    for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
      underWay.add(objects.await());
    }
    List<PendingBlock> waiting = List.of(staged(101), staged(102), staged(103));
    for (int next : new int[] {2, 0, 1}) {
      uploads.add(commits, waiting.get(next));
    }
    for (String oldest : List.of("101", "102", "103")) {
      underWay.remove().end().complete(null);
      assertThat(objects.await().key()).isEqualTo(oldest);
    }
  }

  @Test
  void what_somebody_waits_for_is_uploaded_before_what_is_older() throws Exception {
    Deque<HeldPuts.Put> underWay = new ArrayDeque<>();
    for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
      underWay.add(objects.await());
    }
    UncommittedFileWrites otherState =
        new UncommittedFileWrites(
            store, INODE, new FileExtentCache(null, Scheduler.SYSTEM, INODE, null));
    JournaledBlockUploader other =
        new JournaledBlockUploader(
            store, INODE, null, otherState, uploads, null, null, inode -> {});
    uploads.add(commits, staged(101));
    List<PendingBlock> awaited = List.of(journaled(102), journaled(103), journaled(104));
    adopt(other, awaited);
    uploads.add(other, awaited.get(0));
    uploads.prioritize(other);
    uploads.add(other, awaited.get(1)); // it was on its way to the journal
    uploads.add(other, awaited.get(2));
    for (String next : List.of("102", "103", "101", "104")) {
      underWay.remove().end().complete(null);
      assertThat(objects.await().key()).isEqualTo(next);
      if (next.equals("103")) {
        uploads.deprioritize(other); // its last block must not delay the next awaited file
      }
    }
  }

  @Test
  void a_local_waiter_precedes_an_older_file_that_another_mount_awaits() throws Exception {
    Deque<HeldPuts.Put> underWay = new ArrayDeque<>();
    for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
      underWay.add(objects.await());
    }
    UncommittedFileWrites otherState =
        new UncommittedFileWrites(
            store, INODE, new FileExtentCache(null, Scheduler.SYSTEM, INODE, null));
    JournaledBlockUploader other =
        new JournaledBlockUploader(
            store, INODE, null, otherState, uploads, null, null, inode -> {});
    uploads.add(commits, staged(101));
    List<PendingBlock> local = List.of(journaled(102));
    adopt(other, local);
    uploads.add(other, local.get(0));
    uploads.prioritizeBriefly(commits);
    uploads.prioritize(other);
    for (String next : List.of("102", "101")) {
      underWay.remove().end().complete(null);
      assertThat(objects.await().key()).isEqualTo(next);
    }
  }

  @Test
  void files_that_other_mounts_await_leave_every_eighth_upload_to_older_ones() throws Exception {
    Deque<HeldPuts.Put> underWay = new ArrayDeque<>();
    for (long slice = 1; slice <= UNDER_WAY_MAX; slice++) {
      uploads.add(commits, staged(slice));
      underWay.add(objects.await());
    }
    UncommittedFileWrites otherState =
        new UncommittedFileWrites(
            store, INODE, new FileExtentCache(null, Scheduler.SYSTEM, INODE, null));
    JournaledBlockUploader other =
        new JournaledBlockUploader(
            store, INODE, null, otherState, uploads, null, null, inode -> {});
    for (long slice = 101; slice <= 103; slice++) {
      uploads.add(commits, staged(slice));
    }
    List<PendingBlock> awaited = new ArrayList<>();
    for (long slice = 201; slice <= 216; slice++) {
      awaited.add(journaled(slice));
    }
    adopt(other, awaited);
    awaited.forEach(block -> uploads.add(other, block));
    uploads.prioritizeBriefly(other);

    List<String> order = new ArrayList<>();
    while (order.size() < 17) {
      underWay.remove().end().complete(null);
      underWay.add(objects.await());
      order.add(underWay.getLast().key());
    }

    assertThat(String.join(" ", order))
        .isEqualTo("201 202 203 204 205 206 207 101 208 209 210 211 212 213 214 102 215");
  }

  @Test
  void that_a_file_cannot_be_committed_is_told_although_others_are_uploaded() throws Exception {
    uploads.failures().commitFailed(INODE, new IOException("no such shard"));
    PendingBlock block = staged(1);
    uploads.add(commits, block);
    objects.await().end().complete(null);
    background.take(); // the commit that follows the upload
    assertThat(uploads.usage().failure()).contains("committing inode 5", "no such shard");
  }

  @Test
  void bytes_that_the_journals_disk_has_changed_are_told_of_with_file_block_and_remedy()
      throws Exception {
    PendingBlock block = staged(1);
    segments.flip(1, segments.forcedBytes(1) - 1);
    uploads.add(commits, block);
    timer.tasks.take();
    assertThat(uploads.usage().failure())
        .contains("inode 5", "block " + block.id(), "damaged", "-inum 5");
    assertThat(objects.puts).isEmpty();
  }

  @Test
  void what_the_journals_disk_has_changed_is_uploaded_from_the_cache() throws Exception {
    PendingBlock block = staged(1);
    segments.flip(1, segments.forcedBytes(1) - 1);
    copies.put(block.id(), new byte[] {1, 2, 3, 1});
    uploads.add(commits, block);
    assertThat(objects.await().key()).isEqualTo("1");
    assertThat(uploads.usage().damaged()).isEmpty();
  }

  @Test
  void what_nobody_can_read_any_more_is_set_aside_and_holds_up_nothing() throws Exception {
    PendingBlock damaged = staged(1);
    segments.flip(1, segments.forcedBytes(1) - 1);
    PendingBlock whole = staged(2);
    uploads.add(commits, damaged);
    uploads.add(commits, whole);
    objects.await().end().complete(null);
    for (int i = 0; i < 2; i++) {
      assertThat(uploads.usage().damaged()).as("the disk may do better").isEmpty();
      timer.tasks.take().run();
    }
    background.take(); // the check whether the file exists, after each failed read
    background.take();
    assertThat(background.poll(60, TimeUnit.SECONDS)).as("a commit").isNotNull();
    assertThat(uploads.usage().failure()).isNull();
    assertThat(uploads.usage().damaged()).hasSize(1);
    assertThat(uploads.usage().damaged().get(0)).contains("bytes 0 to 4 of inode 5", "-inum 5");
    assertThat(timer.tasks).isEmpty();
  }

  @Test
  void what_cannot_be_set_aside_stays_in_the_journal() throws Exception {
    PendingBlock damaged = staged(1);
    segments.flip(1, segments.forcedBytes(1) - 1);
    segments.fail(true);
    uploads.add(commits, damaged);
    for (int i = 0; i < 5; i++) {
      timer.tasks.take().run();
    }
    timer.tasks.take();
    assertThat(uploads.usage().damaged()).isEmpty();
    assertThat(uploads.usage().blocks()).isEqualTo(1);
    segments.fail(false);
  }

  @Test
  void what_is_uploaded_while_the_file_is_emptied_is_committed_afterwards() throws Exception {
    staged(1);
    commits.change(
        SetAttributes.newBuilder().setLength(0),
        () -> {
          commits.uploadedFromJournal(staged(2), true);
          return new Attributes(
              INODE,
              FileType.REGULAR,
              0644,
              0,
              0,
              1,
              0,
              0,
              0,
              0,
              0,
              0,
              0,
              0,
              0,
              null,
              0,
              0,
              0,
              0,
              0,
              "",
              0,
              InodeExtras.getDefaultInstance(),
              List.of());
        });
    assertThat(background).as("commits that were begun").hasSize(1);
  }

  @Test
  void what_is_uploaded_while_a_commit_is_in_doubt_is_committed_afterwards() throws Exception {
    PendingBlock block = journaled(1);
    commits.journaled.recover(List.of(block));
    commits.uploadedFromJournal(block, true);
    assertThat(background).as("commits that were begun in doubt").isEmpty();
    commits.applyReconciliation(List.of(), Map.of());
    assertThat(background).as("commits that were begun").hasSize(1);
  }

  @Test
  void what_settles_a_commit_does_not_wait_behind_those_who_wait_for_it() throws Exception {
    CountDownLatch settled = new CountDownLatch(1);
    uploads.reconcileLater(settled::countDown);
    timer.tasks.take().run();
    assertThat(settled.await(60, TimeUnit.SECONDS)).as("while the background is busy").isTrue();
  }

  @Test
  void who_waits_for_its_turn_is_stuck_only_when_nothing_of_any_file_is_uploaded()
      throws Exception {
    PendingBlock block = staged(1);
    long longAgo = System.nanoTime() - TimeUnit.HOURS.toNanos(1);
    assertThat(state.extendedDeadline(longAgo) - System.nanoTime()).isPositive();
    var truncation = commits.journaled.beginTruncation();
    assertThat(truncation.content()).containsExactly(block);
    assertThat(state.extendedDeadline(longAgo)).as("waits for a metaserver").isEqualTo(longAgo);
    truncation.close();
    commits.journaled.uploadFromJournalEnded(block, false);
    assertThat(state.extendedDeadline(longAgo)).as("has had its turn").isEqualTo(longAgo);
    commits.journaled.uploadFromJournalEnded(block, true);
    assertThat(state.extendedDeadline(longAgo)).as("uploaded").isEqualTo(longAgo);
  }
}
