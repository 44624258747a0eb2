package io.curvefs.client.file.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.UploadTask.Priority;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.file.writeback.journal.JournalThread;
import io.curvefs.client.file.writeback.journal.UnreadableException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Uploads blocks from the journals to the object store, with bounded concurrency. Blocks that a
 * caller or another mount is waiting for go first, and then the oldest. Thread-safe.
 *
 * <p>A failed upload is retried for the lifetime of the mount. The queue gives up only on a block
 * that can no longer be read from any source. That block is set aside, and its file is committed
 * without the object, so that readers get an error instead of zeros.
 *
 * <p>One thread chooses the blocks, and other threads read and checksum them. Each disk has its own
 * share of those threads and of the bytes in flight, so a disk that hangs does not stop the others.
 *
 * <p>Uploads slow down or pause while a program is {@linkplain SaveDetector saving a checkpoint}
 * and is short of CPU time or of the same disk's bandwidth. They do so only while the journal has
 * free space and no caller or mount is waiting for them.
 *
 * <p>When uploads stall beyond the deadline, writers are slowed but not stopped, because the
 * journal should keep a job alive during an outage. The default deadline is that of the kernel's
 * dirty pages. A caller that waits for an upload gets EIO when an attempt for its file fails, or
 * when no upload of any file has succeeded for the write timeout.
 */
final class JournalUploadQueue implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(JournalUploadQueue.class);

  /** Bytes that may always be in flight, however small the upload window or the budget. */
  static final long BYTES_MIN = 64 * UploadTask.CHARGE_BYTES_MIN;

  private static final int CORES_PER_READER = 4;

  /**
   * While uploads yield to a save, one block may be in flight for every this many cores. A host
   * with fewer cores pauses its uploads.
   */
  private static final int CORES_PER_BLOCK_WHILE_SAVING = 8;

  /** The longest time for which uploads yield to one save, unless the deadline is short. */
  private static final Duration SAVE_DURATION_MAX = Duration.ofSeconds(15);

  private static final int RECONCILE_THREADS = 4;
  static final Duration PAUSE_MIN = Duration.ofMillis(500);
  private static final long PAUSE_MILLIS_MAX = 8_000;

  /** Maximum attempts to read a block whose data on disk is corrupt. */
  private static final int DAMAGED_READS_MAX = 3;

  /** Maximum attempts to read a block that fails with an I/O error; about a minute in total. */
  private static final int FAILED_READS_MAX = 12;

  /** Maximum delay of one close or fsync when uploads lag. */
  private static final Duration THROTTLE = Duration.ofSeconds(1);

  /**
   * How long a file keeps its priority after another mount has requested it. A mount that is still
   * waiting repeats its request within two seconds.
   */
  private static final Duration REMOTE_PRIORITY = Duration.ofSeconds(4);

  private final JournalSet journals;
  private final Map<Journal, DiskUploadQueue> disks = new LinkedHashMap<>();
  private final int readersPerDisk;
  private final BooleanSupplier cpuPressure;
  private final ObjectStore objects;
  private final long budgetBytes;
  private final UploadSource source;
  private final BiFunction<SliceBlockId, List<ByteBuffer>, CompletableFuture<Void>> upload;
  private final WallClock clock;
  private final Duration deadline;
  private final ExponentialBackoff backoffMillis;
  private final ScheduledExecutorService timer;
  private final Scheduler scheduler;
  private final JournalThread thread;
  private final WritebackFailures failures;

  /** The threads that read blocks. Like a {@link JournalThread}, they are never interrupted. */
  private final ExecutorService readers;

  /**
   * Runs reconciliations. They need threads of their own, because all background threads may be
   * waiting for one of them.
   */
  private final ExecutorService reconcileExecutor;

  private record Wait(BlockOwner file, Priority priority) {}

  /** The number of waiters for each awaited file. */
  @GuardedBy("this")
  private final Map<Wait, Integer> awaited = new HashMap<>();

  @GuardedBy("this")
  private final SaveDetector saves;

  /** Whether CPU time was short after the latest block. */
  @GuardedBy("this")
  private boolean isCpuShort;

  @GuardedBy("this")
  private long arrivals;

  @GuardedBy("this")
  private long bytesInFlight;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private long throttled;

  private volatile long lastUploadNanos;

  /**
   * Creates the uploader and starts its thread.
   *
   * @param budgetBytes the pool memory that blocks in flight may use
   * @param copies the fallback for blocks that the journal cannot read; it may read the journal
   *     again
   * @param cpuPressure whether uploads would take CPU time from a save
   * @param deadline how long uploads may make no progress before writers are throttled
   * @param pauseMin the initial retry delay, doubled on each retry
   * @param timer schedules retries; runs nothing that blocks
   */
  JournalUploadQueue(
      JournalSet journals,
      ObjectStore objects,
      PagePool pool,
      long budgetBytes,
      UploadSource.FallbackBlockReader copies,
      BiFunction<SliceBlockId, List<ByteBuffer>, CompletableFuture<Void>> upload,
      WallClock clock,
      Scheduler scheduler,
      BooleanSupplier cpuPressure,
      Duration deadline,
      Duration pauseMin,
      ScheduledExecutorService timer) {
    this.journals = journals;
    journals.all().forEach(journal -> disks.put(journal, new DiskUploadQueue()));
    this.readersPerDisk = Math.max(1, scheduler.cores() / CORES_PER_READER / disks.size());
    this.cpuPressure = cpuPressure;
    this.objects = objects;
    this.budgetBytes = budgetBytes;
    this.source = new UploadSource(pool, copies);
    this.upload = upload;
    this.clock = clock;
    this.deadline = deadline;
    this.saves =
        new SaveDetector(Collections.min(List.of(SAVE_DURATION_MAX, deadline.dividedBy(2))));
    this.backoffMillis = new ExponentialBackoff(pauseMin.toMillis(), PAUSE_MILLIS_MAX);
    this.timer = timer;
    this.failures = new WritebackFailures(journals, scheduler);
    this.scheduler = scheduler;
    this.lastUploadNanos = scheduler.nanoTime();
    this.reconcileExecutor = scheduler.newElasticPool("writeback-settle", RECONCILE_THREADS);
    this.readers = scheduler.newCachedPool("writeback-read");
    this.thread = new JournalThread(scheduler, "writeback-upload");
    thread.start(this::run);
  }

  JournalSet journals() {
    return journals;
  }

  WritebackFailures failures() {
    return failures;
  }

  private DiskUploadQueue diskOf(Journal journal) {
    return Objects.requireNonNull(disks.get(journal));
  }

  private DiskUploadQueue diskOf(UploadTask item) {
    return diskOf(item.owner().journal());
  }

  /**
   * Updates the state that decides whether uploads yield to a save. It is called for each block
   * that a program has just written, before that block is queued.
   */
  void onJournaled(Journal journal, int bytes) {
    boolean isHalfFull = journal.isHalfFull();
    boolean isSaturated = journal.isSaturated();
    boolean isCpuBusy = cpuPressure.getAsBoolean();
    synchronized (this) {
      saves.onJournaled(bytes, scheduler.nanoTime());
      diskOf(journal).needsSpace = isHalfFull;
      diskOf(journal).isSaturated = isSaturated;
      isCpuShort = isCpuBusy;
    }
  }

  synchronized void add(BlockOwner owner, PendingBlock block) {
    diskOf(owner.journal()).notUploaded.put(block.position().sequence(), block);
    add(new UploadTask(owner, block, ++arrivals, 0, 0, 0, Priority.NONE));
  }

  /**
   * Uploads this file's blocks before all others until {@link #deprioritize} is called. A caller is
   * waiting for them, possibly with a directory locked.
   */
  void prioritize(BlockOwner owner) {
    countWaiters(new Wait(owner, Priority.LOCAL), 1);
  }

  /** Undoes one call of {@link #prioritize}. */
  void deprioritize(BlockOwner owner) {
    countWaiters(new Wait(owner, Priority.LOCAL), -1);
  }

  /**
   * Gives priority to a file that another mount is waiting for. The priority expires after {@link
   * #REMOTE_PRIORITY}, because the end of that wait is not reported.
   */
  void prioritizeBriefly(BlockOwner owner) {
    Wait wait = new Wait(owner, Priority.REMOTE);
    countWaiters(wait, 1);
    schedule(() -> countWaiters(wait, -1), REMOTE_PRIORITY.toMillis());
  }

  private synchronized void countWaiters(Wait wait, int change) {
    Priority before = priorityOf(wait.file);
    awaited.merge(wait, change, (count, more) -> count + more == 0 ? null : count + more);
    Priority after = priorityOf(wait.file);
    if (after != before) {
      diskOf(wait.file.journal()).setPriority(wait.file, after);
      scheduler.signalAll(this);
    }
  }

  @GuardedBy("this")
  private Priority priorityOf(BlockOwner file) {
    if (awaited.containsKey(new Wait(file, Priority.LOCAL))) {
      return Priority.LOCAL;
    }
    return awaited.containsKey(new Wait(file, Priority.REMOTE)) ? Priority.REMOTE : Priority.NONE;
  }

  private synchronized void add(UploadTask item) {
    diskOf(item).add(item.withPriority(priorityOf(item.owner())));
    scheduler.signalAll(this);
  }

  private void run() {
    try {
      for (UploadTask item = next(); item != null; item = next()) {
        UploadTask chosen = item;
        readers.execute(() -> readAndSend(chosen));
      }
      awaitReaders();
    } catch (InterruptedException e) {
      // closed
    } finally {
      readers.shutdown();
    }
  }

  private synchronized void awaitReaders() throws InterruptedException {
    while (disks.values().stream().anyMatch(DiskUploadQueue::isReading)) {
      scheduler.waitOn(this, Long.MAX_VALUE);
    }
  }

  private synchronized @Nullable UploadTask next() throws InterruptedException {
    while (!closed) {
      // Allow twice the store's upload window, which grows only while more data is offered than the
      // store sends.
      long bytesMax = Math.max(BYTES_MIN, Math.min(budgetBytes, 2 * objects.uploadWindowBytes()));
      long waitNanos = Long.MAX_VALUE;
      UploadTask best = null;
      for (DiskUploadQueue disk : disks.values()) {
        UploadTask item = disk.peek(readersPerDisk, bytesMax / disks.size());
        long delay = item == null ? Long.MAX_VALUE : delayNanos(disk, item);
        if (delay > 0) {
          waitNanos = Math.min(waitNanos, delay);
        } else if (item != null && (best == null || item.precedes(best))) {
          best = item;
        }
      }
      if (best != null && bytesInFlight + best.chargeBytes() <= bytesMax) {
        diskOf(best).beginRead(best, scheduler.nanoTime());
        bytesInFlight += best.chargeBytes();
        return best;
      }
      scheduler.waitOn(this, waitNanos);
    }
    return null;
  }

  /** Returns how long a disk's next upload has to wait unless something changes. */
  @GuardedBy("this")
  private long delayNanos(DiskUploadQueue disk, UploadTask item) {
    long now = scheduler.nanoTime();
    if (item.owner().journal().isLost()) { // one block at a time checks whether the disk is back
      long due = disk.lastFailedReadNanos + TimeUnit.MILLISECONDS.toNanos(PAUSE_MILLIS_MAX);
      return disk.isReading() ? Long.MAX_VALUE : due - now;
    }
    long blocksMax = scheduler.cores() / CORES_PER_BLOCK_WHILE_SAVING;
    boolean yields =
        (isCpuShort || disk.isSaturated)
            && item.priority() == Priority.NONE
            && !disk.needsSpace
            && bytesInFlight + item.chargeBytes() > blocksMax * SliceBlockId.BYTES_MAX;
    return yields ? saves.remainingNanos(now) : 0;
  }

  private void readAndSend(UploadTask item) {
    try {
      send(item);
    } finally {
      synchronized (this) {
        diskOf(item).endRead(item, scheduler.nanoTime());
        scheduler.signalAll(this);
      }
    }
  }

  private void send(UploadTask item) {
    if (!item.owner().isWanted(item.block())) {
      releaseBudget(item);
      untrack(item);
      return;
    }
    SliceBlockId id = item.block().id();
    PagedBytes content;
    CompletableFuture<Void> put;
    try {
      Journal journal = item.owner().journal();
      content = source.read(journal, id, () -> onGoodRead(journal));
    } catch (UnreadableException e) {
      releaseBudget(item);
      unreadable(item, e);
      return;
    } catch (IOException | RuntimeException e) {
      releaseBudget(item);
      onUploadComplete(item, e);
      return;
    }
    try {
      put = upload.apply(id, content.buffers());
    } catch (RuntimeException e) {
      put = CompletableFuture.failedFuture(e);
    }
    put.whenComplete(
        (done, problem) -> {
          if (problem == null) {
            item.owner().cacheUploaded(id, content);
          }
          content.release();
          releaseBudget(item);
          onUploadComplete(item, problem);
        });
  }

  private void onGoodRead(Journal journal) {
    synchronized (this) {
      diskOf(journal).goodReads++;
    }
    journal.setLost(false);
  }

  /** Handles a block that the journal cannot read; the error may be transient or permanent. */
  private void unreadable(UploadTask item, UnreadableException why) {
    untrack(item);
    boolean isDiskDown = recordFailedRead(item);
    Journal journal = item.owner().journal();
    int readsMax = why.isPermanent() ? DAMAGED_READS_MAX : FAILED_READS_MAX;
    if (item.unread() + 1 >= readsMax && !journal.isLost()) {
      if (trySetAside(journal, item.block())) {
        item.owner().uploadedFromJournal(item.block(), true);
        return;
      }
      if (!why.isPermanent() && disks.size() > 1 && isDiskDown) {
        journal.setLost(true);
      }
    }
    if (journal.isLost()) {
      item.owner().uploadFailed(item.block(), why);
      failures.forgetUploadFailure();
    } else {
      failures.uploadFailed(String.valueOf(why.getMessage()));
    }
    item.owner().checkFileExists();
    scheduleRetry(item, item.unread() + 1);
    item.owner().uploadedFromJournal(item.block(), false);
  }

  /**
   * Records a failed read. Returns true if no other block was read from the disk since this block's
   * previous attempt, which suggests that the whole disk has failed.
   */
  private synchronized boolean recordFailedRead(UploadTask item) {
    diskOf(item).lastFailedReadNanos = scheduler.nanoTime();
    return diskOf(item).goodReads == item.goodReads();
  }

  private boolean trySetAside(Journal journal, PendingBlock block) {
    try {
      journal.setAside(block.id());
    } catch (IOException e) {
      log.error("write-back: a damaged block cannot be set aside: {}", e.getMessage());
      return false;
    }
    failures.forgetUploadFailure();
    return true;
  }

  private synchronized void releaseBudget(UploadTask item) {
    bytesInFlight -= item.chargeBytes();
    scheduler.signalAll(this);
  }

  /**
   * Stops tracking a block. A replacement with the same sequence number stays, because it still has
   * to be uploaded.
   */
  private synchronized void untrack(UploadTask item) {
    diskOf(item).notUploaded.remove(item.sequence(), item.block());
    scheduler.signalAll(this);
  }

  /**
   * Handles the completion of an upload. May run on an object store thread, so it must not block.
   */
  private void onUploadComplete(UploadTask item, @Nullable Throwable problem) {
    if (problem == null) {
      synchronized (this) {
        untrack(item);
        lastUploadNanos = scheduler.nanoTime();
      }
      failures.uploadSucceeded();
    } else {
      Throwable cause = WritebackFailures.cause(problem);
      failures.uploadFailed("uploading block " + item.block().id() + ": " + cause.getMessage());
      item.owner().uploadFailed(item.block(), cause);
      scheduleRetry(item, 0);
    }
    item.owner().uploadedFromJournal(item.block(), problem == null);
  }

  private void scheduleRetry(UploadTask item, int unread) {
    UploadTask retry;
    synchronized (this) {
      retry = item.retry(unread, diskOf(item).goodReads);
    }
    schedule(() -> add(retry), backoffMillis.delay(item.attempts()));
  }

  /** Runs a task that reconciles in-doubt commits. The task may block only on metaservers. */
  void reconcile(Runnable task) {
    reconcileExecutor.execute(task);
  }

  /** Runs a reconciliation task after a delay. */
  void reconcileLater(Runnable task) {
    schedule(() -> reconcile(task), backoffMillis.first() * 4);
  }

  private void schedule(Runnable task, long millis) {
    try {
      timer.schedule(task, millis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // The mount is shutting down; the next mount resumes the work.
    }
  }

  /** Records that a file's blocks up to this sequence number are committed or obsolete. */
  void done(Journal journal, InodeId inode, long upTo) {
    journal.done(inode, upTo, ignored -> {});
    failures.committed(inode);
    synchronized (this) {
      scheduler.signalAll(this);
    }
  }

  /**
   * Returns the time of the last successful upload or, before the first, the time when this queue
   * was created. The result stops advancing while a read from the given journal hangs. Takes no
   * lock.
   */
  long lastUploadNanos(Journal journal) {
    return diskOf(journal).progressNanos(lastUploadNanos);
  }

  /** Delays a writer for a bounded time while uploads lag behind the deadline. */
  synchronized void throttle() {
    if (!isBehind()) {
      return;
    }
    throttled++;
    long left = THROTTLE.toNanos();
    long until = scheduler.nanoTime() + left;
    try {
      while (left > 0 && !closed && isBehind()) {
        scheduler.waitOn(this, left);
        left = until - scheduler.nanoTime();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Whether a block has waited for longer than the deadline, and no upload has succeeded in that
   * time.
   */
  private synchronized boolean isBehind() {
    return scheduler.nanoTime() - lastUploadNanos > deadline.toNanos()
        && disks.entrySet().stream()
            .filter(disk -> !disk.getKey().isLost())
            .map(disk -> disk.getValue().notUploaded.firstEntry())
            .anyMatch(
                oldest ->
                    oldest != null && age(oldest.getValue().changed()).compareTo(deadline) > 0);
  }

  private Duration age(@Nullable Timestamp written) {
    if (written == null) {
      return Duration.ZERO;
    }
    Timestamp now = clock.now();
    Duration age =
        Duration.ofSeconds(
            now.getSeconds() - written.getSeconds(), now.getNanos() - written.getNanos());
    return age.isNegative() ? Duration.ZERO : age;
  }

  /**
   * Waits until all blocks are committed.
   *
   * @return false on timeout
   */
  boolean awaitEmpty(Duration timeout) throws InterruptedException {
    long until = scheduler.nanoTime() + timeout.toNanos();
    while (journals.usage().blocks() > 0) {
      long left = until - scheduler.nanoTime();
      if (left <= 0) {
        return false;
      }
      synchronized (this) {
        scheduler.waitOn(this, Math.min(left, THROTTLE.toNanos()));
      }
    }
    return true;
  }

  WriteBackBacklogStats usage() {
    Journal.JournalUsage usage = journals.usage();
    Duration age = age(usage.oldest());
    synchronized (this) {
      return new WriteBackBacklogStats(
          usage.files(),
          usage.blocks(),
          usage.bytes(),
          usage.storedBytes(),
          usage.storedBytesMax(),
          age,
          throttled,
          failures.count(),
          journals.name(),
          failures.failure(),
          usage.damaged());
    }
  }

  /** Stops uploading. Remaining blocks stay in the journal, which the caller still owns. */
  @Override
  public void close() {
    failures.close();
    synchronized (this) {
      closed = true;
      scheduler.signalAll(this);
    }
    try {
      thread.join(Duration.ofSeconds(10));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    reconcileExecutor.shutdownNow();
  }
}
