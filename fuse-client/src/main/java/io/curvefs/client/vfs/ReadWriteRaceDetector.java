package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Deque;

/**
 * Detects a read that has overtaken a write of the same page, in one open file.
 *
 * <p>The kernel copies written data into its cached page and then sends the write. If the page is
 * invalidated in between, as by another process's open, a read can fetch it again before the write
 * has been served. The kernel would then keep the old content, or zeros in place of appended data.
 * Requests are numbered in the order in which the kernel sends them, which reveals such a read.
 * Thread-safe.
 *
 * <p>After such a read, the file's pages are invalidated before the reply to the write. The write
 * may hold the lock of one of them, so that wait has a timeout, which is counted and logged.
 */
public final class ReadWriteRaceDetector {
  /** Beyond this, the oldest reads are merged, which can only cause a needless invalidation. */
  private static final int READS_MAX = 256;

  @GuardedBy("this")
  private final Deque<RecordedRead> reads = new ArrayDeque<>(0);

  private volatile boolean isEnabled;

  private record RecordedRead(long number, long offset, long end) {
    RecordedRead merge(RecordedRead other) {
      return new RecordedRead(
          Math.max(number, other.number), Math.min(offset, other.offset), Math.max(end, other.end));
    }
  }

  /**
   * Starts recording, when the file is opened for writing. No earlier read can overtake a write.
   */
  void enable() {
    isEnabled = true;
  }

  /** Records a read into the page cache. Must be called before the data is read. */
  public void add(long number, long offset, long length) {
    if (!isEnabled) {
      return;
    }
    synchronized (this) {
      if (reads.size() == READS_MAX) {
        reads.addFirst(reads.removeFirst().merge(reads.removeFirst()));
      }
      reads.addLast(new RecordedRead(number, offset, offset + length));
    }
  }

  /**
   * Whether a later read of the range has started. Must be called after the data is written. The
   * kernel sends the cached writes of a file one at a time, so earlier reads are forgotten.
   */
  public synchronized boolean hasOvertaken(long number, long offset, long length) {
    reads.removeIf(read -> read.number < number);
    for (RecordedRead read : reads) {
      if (read.offset < offset + length && offset < read.end) {
        return true;
      }
    }
    return false;
  }
}
