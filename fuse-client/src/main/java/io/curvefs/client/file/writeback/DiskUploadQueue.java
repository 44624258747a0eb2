package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.JournalUploadQueue.BlockOwner;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * The uploads and reads of one journal. Guarded by the lock of {@link JournalUploadQueue}, except
 * for {@link #progressNanos}.
 */
final class DiskUploadQueue {
  /**
   * Awaited blocks first, then the oldest. A block that was given a new id may be queued under
   * both; the old entry is dropped when dequeued.
   */
  private final NavigableSet<UploadTask> waiting =
      new TreeSet<>(
          Comparator.comparing(UploadTask::priority)
              .thenComparingLong(UploadTask::sequence)
              .thenComparingLong(UploadTask::arrival));

  /** The waiting tasks of each file. */
  private final Map<BlockOwner, Set<UploadTask>> byFile = new HashMap<>();

  /**
   * Blocks that are queued, in flight or awaiting a retry, by sequence number. Excludes blocks that
   * the journal cannot read, which must not throttle writers.
   */
  final NavigableMap<Long, PendingBlock> notUploaded = new TreeMap<>();

  /** Whether the journal was half full after the latest block. */
  boolean needsSpace;

  /** Whether appends were waiting for the disk after the latest block. */
  boolean isSaturated;

  long goodReads;
  long lastFailedReadNanos;

  private final AtomicInteger reads = new AtomicInteger();
  private long readingBytes;

  /** When a read last ended, or began on an idle disk. */
  private volatile long lastReadNanos;

  void add(UploadTask task) {
    waiting.add(task);
    byFile.computeIfAbsent(task.owner(), owner -> new HashSet<>()).add(task);
  }

  void setPriority(BlockOwner owner, UploadTask.Priority priority) {
    for (UploadTask task : Objects.requireNonNullElse(byFile.remove(owner), Set.<UploadTask>of())) {
      waiting.remove(task);
      add(task.withPriority(priority));
    }
  }

  /** Returns the next task, unless the reads of this disk have reached a limit. */
  @Nullable UploadTask peek(int readsMax, long readingBytesMax) {
    boolean isBusy = reads.get() >= readsMax || readingBytes >= readingBytesMax;
    return isBusy || waiting.isEmpty() ? null : waiting.first();
  }

  void beginRead(UploadTask task, long nowNanos) {
    waiting.remove(task);
    Set<UploadTask> ofFile = byFile.get(task.owner());
    if (ofFile != null && ofFile.remove(task) && ofFile.isEmpty()) {
      byFile.remove(task.owner());
    }
    if (!isReading()) {
      lastReadNanos = nowNanos;
    }
    reads.incrementAndGet();
    readingBytes += task.chargeBytes();
  }

  void endRead(UploadTask task, long nowNanos) {
    lastReadNanos = nowNanos;
    reads.decrementAndGet();
    readingBytes -= task.chargeBytes();
  }

  boolean isReading() {
    return reads.get() > 0;
  }

  /** Limits the time of the last upload from any journal to when this one's disk last responded. */
  long progressNanos(long lastUploadNanos) {
    return isReading() && lastReadNanos - lastUploadNanos < 0 ? lastReadNanos : lastUploadNanos;
  }
}
