package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.JournalBatch;
import io.curvefs.proto.JournalCopy;
import io.curvefs.proto.JournalRecord;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Appends records to the journal with group commit: a single thread writes and fsyncs all records
 * that have queued up. Rejects new records while the journal is full or its disk is failing or
 * hung. Thread-safe.
 *
 * <p>Every batch is fsynced, whether or not a caller waits, so that a block in the journal is
 * always durable and its pages are freed early.
 */
final class JournalAppender {
  private static final Logger log = LoggerFactory.getLogger(JournalAppender.class);

  /**
   * Limits memory use to a twelfth of the heap, or 64 MiB. Each block takes up to 2 KiB, including
   * its file's state.
   */
  private static final long BLOCKS_MAX =
      Math.max(64 << 20, Runtime.getRuntime().maxMemory() / 12) / (2 << 10);

  /** The limit across all blocks, at about 100 bytes per extent. Most blocks have one extent. */
  static final long EXTENTS_MAX = Math.max(262_144, 2 * BLOCKS_MAX);

  /** The maximum amount of data written per fsync. */
  static final long BATCH_BYTES = 32 << 20;

  /** The space assumed for a block's record and its padding; few are larger. */
  private static final int RECORD_BYTES = 8 << 10;

  /** How long records are rejected after a disk failure. */
  private static final Duration PAUSE = Duration.ofSeconds(10);

  /** A disk that takes longer for one batch is considered hung. */
  private static final Duration HANG_TIMEOUT = Duration.ofSeconds(5);

  /** The pause before retrying the records that mark blocks as done. */
  private static final Duration RETRY = Duration.ofSeconds(1);

  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(30);

  private final String name;
  private final JournalSegmentLog segments;
  private final JournalSizeLimit limit;
  private final LongSupplier nanoTime;
  private final Runnable afterBatch;
  private final Scheduler scheduler;
  private final JournalThread thread;

  /** The blocks that are not committed yet. The monitor of this object is the journal's lock. */
  private final JournalState state;

  @GuardedBy("state")
  private final Deque<QueuedRecord> queue = new ArrayDeque<>();

  @GuardedBy("state")
  private int queuedBlocks;

  @GuardedBy("state")
  private long queuedExtents;

  @GuardedBy("state")
  private long queuedBytes;

  /**
   * The disk has failed and the lost records' callbacks are being called. No records are accepted
   * meanwhile.
   */
  @GuardedBy("state")
  private boolean failed;

  /**
   * No records are accepted until {@code pausedUntil}. The pause starts once all lost records have
   * been reported.
   */
  @GuardedBy("state")
  private boolean paused;

  @GuardedBy("state")
  private long pausedUntil;

  /** Whether the thread is writing a batch, which it started at {@code writingSince}. */
  @GuardedBy("state")
  private boolean writing;

  @GuardedBy("state")
  private long writingSince;

  /** The disk is hung, so no records are accepted. Only {@link #watchDisk} changes this. */
  @GuardedBy("state")
  private boolean hanging;

  /** The disk has failed permanently, so no more records are accepted. */
  @GuardedBy("state")
  private boolean failedPermanently;

  /**
   * Whether the writer thread has been started. It starts with the first record, so that an unused
   * disk needs no thread.
   */
  @GuardedBy("state")
  private boolean started;

  @GuardedBy("state")
  private boolean isEmptyBatchDue;

  @GuardedBy("state")
  private boolean closed;

  /** Whether the last batch has failed. Only the writer thread accesses this field. */
  private boolean failing;

  /**
   * A queued record and its completion callback.
   *
   * @param block null for a record that only refers to other blocks
   */
  record QueuedRecord(
      long sequence,
      JournalRecord record,
      @Nullable StagedBlock block,
      List<ByteBuffer> content,
      int contentChecksum,
      Journal.AppendCallback completion) {
    /** Returns the space needed on disk. A block's record is written twice. */
    long bytes() {
      long recordBytes = (long) JournalFormat.FRAME_BYTES + record.getSerializedSize();
      if (block == null) {
        return recordBytes;
      }
      int contentBytes = block.id().length();
      return 2 * recordBytes + JournalFormat.paddingBytesMax(record, contentBytes) + contentBytes;
    }
  }

  /**
   * @param name the journal's name, for messages
   * @param segments owned by the writer thread from now on
   * @param afterBatch runs on the writer thread after each batch, whether it succeeded or failed
   */
  JournalAppender(
      String name,
      JournalSegmentLog segments,
      JournalState state,
      JournalSizeLimit limit,
      LongSupplier nanoTime,
      Scheduler scheduler,
      Runnable afterBatch) {
    this.name = name;
    this.segments = segments;
    this.state = state;
    this.limit = limit;
    this.nanoTime = nanoTime;
    this.afterBatch = afterBatch;
    this.scheduler = scheduler;
    this.thread = new JournalThread(scheduler, "writeback-journal");
  }

  JournalLoad load() {
    synchronized (state) {
      return new JournalLoad(
          (long) state.count() + queuedBlocks,
          state.extents() + queuedExtents,
          limit.followsDisk() ? 0 : segments.storedBytes() + queuedBytes);
    }
  }

  /** Returns the size of the records that are not yet durable. */
  long queuedBytes() {
    synchronized (state) {
      return queuedBytes;
    }
  }

  /**
   * Whether a block may be added. The result stays valid while the caller holds the state's
   * monitor.
   *
   * @param others the load of the mount's other journals
   */
  boolean admits(NewBlock block, JournalLoad others) {
    synchronized (state) {
      JournalLoad all = load().plus(others);
      return all.blocks() < BLOCKS_MAX
          && all.extents() + block.extents().size() <= EXTENTS_MAX
          && admits(block.id().length() + others.bytes());
    }
  }

  /** Whether a record with this much content may be added. */
  boolean admits(long contentBytes) {
    synchronized (state) {
      if (paused && nanoTime.getAsLong() - pausedUntil >= 0) {
        paused = false;
      }
      return !closed
          && !failedPermanently
          && !segments.isDeleted()
          && !failed
          && !paused
          && !hanging
          && segments.storedBytes() + queuedBytes + contentBytes + RECORD_BYTES <= limit.bytes();
    }
  }

  boolean isHalfFull(JournalLoad others) {
    synchronized (state) {
      return state.count() + others.blocks() > BLOCKS_MAX / 2
          || segments.storedBytes() + others.bytes() > limit.bytes() / 2;
    }
  }

  boolean isHanging() {
    synchronized (state) {
      return hanging;
    }
  }

  void add(QueuedRecord entry) {
    synchronized (state) {
      queue.add(entry);
      count(entry, 1);
      wakeThread();
    }
  }

  /** Makes the writer thread run its after-batch task, even if no records are queued. */
  void requestBatch() {
    synchronized (state) {
      isEmptyBatchDue = true;
      wakeThread();
    }
  }

  @GuardedBy("state")
  private void wakeThread() {
    if (!started && !closed) {
      started = true;
      thread.start(this::run);
    }
    scheduler.signalAll(state);
  }

  /** Updates the queue counters when an entry is added (1) or removed (-1). */
  @GuardedBy("state")
  private void count(QueuedRecord entry, int sign) {
    queuedBytes += sign * entry.bytes();
    if (entry.block != null) {
      queuedBlocks += sign;
      queuedExtents += (long) sign * entry.block.extents().size();
    }
  }

  // ---- writer thread ----

  private void run() {
    try {
      for (List<QueuedRecord> batch = take(); batch != null; batch = take()) {
        IOException failure = batch.isEmpty() ? null : write(batch);
        if (failure != null) {
          failed(batch, failure);
        }
        afterBatch.run();
      }
    } catch (InterruptedException e) {
      // The thread ends.
    }
  }

  /** Waits for the next batch. Returns null once the appender is closed and drained. */
  private @Nullable List<QueuedRecord> take() throws InterruptedException {
    synchronized (state) {
      writing = false;
      while (queue.isEmpty() && !closed && !isEmptyBatchDue) {
        scheduler.waitOn(state, Long.MAX_VALUE);
      }
      if (queue.isEmpty() && closed) {
        return null;
      }
      isEmptyBatchDue = false;
      List<QueuedRecord> batch = new ArrayList<>();
      long bytes = 0;
      while (!queue.isEmpty() && bytes < BATCH_BYTES) {
        QueuedRecord entry = queue.remove();
        bytes += entry.bytes();
        batch.add(entry);
      }
      writing = true;
      writingSince = nanoTime.getAsLong();
      return batch;
    }
  }

  /**
   * Appends and fsyncs a batch.
   *
   * @return the failure, or null on success; after a failure the batch contains only the entries
   *     that are not durable
   */
  private @Nullable IOException write(List<QueuedRecord> batch) {
    List<JournalState.@Nullable StoredBlock> stored = new ArrayList<>();
    int from = 0;
    try {
      for (int to = 0; to < batch.size(); to++) {
        QueuedRecord entry = batch.get(to);
        if (!segments.hasRoom(entry.bytes())) {
          syncBatch(batch.subList(from, to), stored);
          from = to;
          segments.rotate();
        }
        stored.add(put(entry));
      }
      syncBatch(batch.subList(from, batch.size()), stored);
      failing = false;
      return null;
    } catch (IOException e) {
      batch.subList(0, from).clear();
      return e;
    }
  }

  private JournalState.@Nullable StoredBlock put(QueuedRecord entry) {
    int checksum = entry.contentChecksum;
    long contentAt = segments.append(entry.sequence, entry.record, entry.content, checksum);
    StagedBlock block = entry.block;
    return block == null
        ? null
        : new JournalState.StoredBlock(block, segments.number(), contentAt, checksum);
  }

  /** Fsyncs the appended entries and calls their callbacks. */
  private void syncBatch(
      List<QueuedRecord> written, List<JournalState.@Nullable StoredBlock> stored)
      throws IOException {
    if (written.isEmpty()) {
      return;
    }
    long from = segments.force();
    segments.appendUnforced(batchSummary(from, written, stored));
    synchronized (state) {
      for (int i = 0; i < written.size(); i++) {
        count(written.get(i), -1);
        JournalState.StoredBlock block = stored.get(i);
        if (block != null) {
          state.add(block);
        } else if (written.get(i).record.hasTimes()) {
          state.applyMtime(written.get(i).record.getTimes());
        }
      }
    }
    stored.clear();
    written.forEach(entry -> complete(entry, null));
  }

  /** Builds the summary record that follows each fsynced batch and repeats its block records. */
  private static JournalRecord batchSummary(
      long from, List<QueuedRecord> written, List<JournalState.@Nullable StoredBlock> stored) {
    JournalBatch.Builder batch = JournalBatch.newBuilder().setFrom(from);
    for (int i = 0; i < written.size(); i++) {
      JournalState.StoredBlock block = stored.get(i);
      if (block != null) {
        batch.addBlocks(
            JournalCopy.newBuilder()
                .setSequence(block.block().sequence())
                .setBlock(written.get(i).record.getBlock())
                .setContentAt(block.contentAt())
                .setContentBytes(block.block().id().length())
                .setContentChecksum(block.contentChecksum()));
      }
    }
    JournalRecord record = JournalRecord.newBuilder().setBatch(batch).build();
    return record.getSerializedSize() <= JournalFormat.RECORD_BYTES_MAX
        ? record
        : JournalRecord.newBuilder()
            .setBatch(JournalBatch.newBuilder().setFrom(Long.MAX_VALUE)) // covers no range
            .build();
  }

  /**
   * Calls an entry's callback. An exception from the callback is logged and does not stop the
   * journal.
   */
  private static void complete(QueuedRecord entry, @Nullable IOException failure) {
    try {
      entry.completion.done(failure);
    } catch (RuntimeException e) {
      log.error("a listener to the write-back journal failed", e);
    }
  }

  /**
   * Handles a failed or full disk: fails all pending records and rejects new ones for a while.
   * Records that mark blocks as done are retried.
   */
  private void failed(List<QueuedRecord> batch, IOException failure) {
    if (!failing) {
      log.error(
          "write-back journal {} cannot be written; writes go through to the object store: {}",
          name,
          failure.getMessage());
    }
    failing = true;
    List<QueuedRecord> lost = new ArrayList<>();
    List<QueuedRecord> kept = new ArrayList<>();
    synchronized (state) {
      failed = true;
      batch.addAll(queue);
      queue.clear();
      batch.forEach(entry -> count(entry, -1));
    }
    for (QueuedRecord entry : batch) {
      if (entry.record.hasDone() && !segments.isDead()) {
        kept.add(entry);
      } else {
        lost.add(entry);
      }
    }
    boolean repaired = segments.repair();
    // Accept nothing until all callbacks have run, or a writer unaware of the failure could append
    // a block after a lost one.
    lost.forEach(entry -> complete(entry, failure));
    boolean retries;
    synchronized (state) {
      failed = false;
      failedPermanently |= !repaired;
      paused = true;
      pausedUntil = nanoTime.getAsLong() + PAUSE.toNanos();
      retries = repaired && !closed;
      if (retries) {
        kept.forEach(this::add);
        pauseBeforeRetry();
      }
    }
    if (!retries) {
      kept.forEach(entry -> complete(entry, failure));
    }
  }

  /** See {@link Journal#watchDisk}. */
  void watchDisk() {
    List<QueuedRecord> waiting;
    synchronized (state) {
      boolean late = writing && nanoTime.getAsLong() - writingSince > HANG_TIMEOUT.toNanos();
      if (late == hanging) {
        return;
      }
      hanging = late;
      if (!late) {
        log.info("write-back journal {} is responding again", name);
        return;
      }
      waiting = drainWaiting();
    }
    log.error(
        "write-back journal {} has not responded for {} s; until it does, writes go"
            + " through to the object store. Check its disk, or choose another with -o"
            + " writeback_dir=DIR",
        name,
        HANG_TIMEOUT.toSeconds());
    IOException failure = new IOException("the disk is not responding");
    waiting.forEach(entry -> complete(entry, failure));
  }

  /**
   * Removes and returns the queued entries, except the records that mark blocks as done, which no
   * caller waits for.
   */
  @GuardedBy("state")
  private List<QueuedRecord> drainWaiting() {
    List<QueuedRecord> waiting = queue.stream().filter(entry -> !entry.record.hasDone()).toList();
    queue.removeIf(entry -> !entry.record.hasDone());
    waiting.forEach(entry -> count(entry, -1));
    return waiting;
  }

  /** Sleeps before a retry, to avoid spinning on a disk that keeps failing. */
  @GuardedBy("state")
  private void pauseBeforeRetry() {
    long until = scheduler.nanoTime() + RETRY.toNanos();
    long left = RETRY.toNanos();
    try {
      while (left > 0 && !closed) {
        scheduler.waitOn(state, left);
        left = until - scheduler.nanoTime();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Writes the accepted records and stops accepting new ones.
   *
   * @return whether the thread has exited, so that the caller now owns the segments
   */
  boolean shutDown() throws InterruptedException {
    synchronized (state) {
      closed = true;
      if (!started) {
        return true;
      }
      scheduler.signalAll(state);
    }
    return thread.join(CLOSE_TIMEOUT);
  }
}
