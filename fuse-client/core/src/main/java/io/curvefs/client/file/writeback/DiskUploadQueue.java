package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.UploadTask.Priority;
import java.util.Comparator;
import java.util.EnumMap;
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
 * Tracks the waiting uploads of one journal, and the reads in flight on its disk. The caller must
 * hold the lock of {@link JournalUploadQueue}, except for {@link #progressNanos}.
 */
final class DiskUploadQueue {
  /**
   * After this many consecutive uploads have overtaken an older block because other mounts are
   * waiting for them, the oldest block gets a turn. This keeps older files from starving.
   */
  private static final int REMOTE_RUN_MAX = 7;

  private static final Comparator<UploadTask> OLDEST_FIRST =
      Comparator.comparingLong(UploadTask::sequence).thenComparingLong(UploadTask::arrival);

  /**
   * The waiting tasks by priority. A block that was given a new id may be queued under both ids;
   * the old entry is dropped when it is dequeued.
   */
  private final Map<Priority, NavigableSet<UploadTask>> waiting = new EnumMap<>(Priority.class);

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

  /**
   * The number of consecutive uploads that have overtaken an older block because other mounts are
   * waiting for them.
   */
  private int remoteRun;

  /** When a read last ended, or began on an idle disk. */
  private volatile long lastReadNanos;

  private NavigableSet<UploadTask> waitingAt(Priority priority) {
    return waiting.computeIfAbsent(priority, same -> new TreeSet<>(OLDEST_FIRST));
  }

  void add(UploadTask task) {
    waitingAt(task.priority()).add(task);
    byFile.computeIfAbsent(task.owner(), owner -> new HashSet<>()).add(task);
  }

  void setPriority(BlockOwner owner, Priority priority) {
    for (UploadTask task : Objects.requireNonNullElse(byFile.remove(owner), Set.<UploadTask>of())) {
      waitingAt(task.priority()).remove(task);
      add(task.withPriority(priority));
    }
  }

  /** Returns the next task, unless the reads of this disk have reached a limit. */
  @Nullable UploadTask peek(int readsMax, long readingBytesMax) {
    if (reads.get() < readsMax && readingBytes < readingBytesMax) {
      for (NavigableSet<UploadTask> tasks : waiting.values()) {
        if (!tasks.isEmpty()) {
          return tasks.first();
        }
      }
    }
    return null;
  }

  private void remove(UploadTask task) {
    waitingAt(task.priority()).remove(task);
    Set<UploadTask> ofFile = byFile.get(task.owner());
    if (ofFile != null && ofFile.remove(task) && ofFile.isEmpty()) {
      byFile.remove(task.owner());
    }
  }

  void beginRead(UploadTask task, long nowNanos) {
    remove(task);
    NavigableSet<UploadTask> others = waitingAt(Priority.NONE);
    boolean overtakes =
        task.priority() == Priority.REMOTE
            && !others.isEmpty()
            && others.first().sequence() < task.sequence();
    remoteRun = overtakes ? remoteRun + 1 : 0;
    if (remoteRun == REMOTE_RUN_MAX) {
      remoteRun = 0;
      UploadTask oldest = others.first();
      remove(oldest);
      add(oldest.withPriority(Priority.REMOTE));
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

  /**
   * Returns the time of the last progress of this journal's uploads. That is normally the given
   * time of the last upload from any journal. While a read of this disk is in flight, it is no
   * later than the disk's last response, so that uploads from other disks do not hide a hang.
   */
  long progressNanos(long lastUploadNanos) {
    return isReading() && lastReadNanos - lastUploadNanos < 0 ? lastReadNanos : lastUploadNanos;
  }
}
