package io.curvefs.client.fuse.jnr;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Detects a read that has overtaken a write of the same page.
 *
 * <p>The kernel copies written data into its cached page and then sends the write. If the page is
 * invalidated in between, as by another process's open, a read can fetch it again before the write
 * has been served. The kernel would then keep the old content, or zeros in place of appended data.
 * Requests are numbered in the order in which the kernel sends them, which reveals such a read.
 * Thread-safe.
 */
final class ReadWriteRaceDetector {
  private static final int SIZE = 4096;

  /** Threads record reads only roughly in order; the search ends after this many earlier ones. */
  private static final int EARLIER_MAX = 64;

  private final AtomicReferenceArray<@Nullable RecordedRead> ring =
      new AtomicReferenceArray<>(SIZE);
  private final AtomicInteger next = new AtomicInteger();

  private record RecordedRead(long number, long inode, long offset, long end) {}

  /** Records a read. Must be called before the data is read. */
  void add(long number, long inode, long offset, long length) {
    ring.set(
        next.getAndIncrement() & (SIZE - 1),
        new RecordedRead(number, inode, offset, offset + length));
  }

  /** Whether a later read of the range has started. Must be called after the data is written. */
  boolean hasOvertaken(long number, long inode, long offset, long length) {
    int last = next.get() - 1;
    for (int i = 0, earlier = 0; i < SIZE && earlier < EARLIER_MAX; i++) {
      RecordedRead read = ring.get((last - i) & (SIZE - 1));
      if (read == null || read.number < number) {
        earlier++;
      } else if (read.inode == inode && read.offset < offset + length && offset < read.end) {
        return true;
      }
    }
    return false;
  }
}
