package io.curvefs.client.pagecache;

import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;

/**
 * The reads into the page cache that may have overtaken a buffered write. Not thread-safe.
 *
 * <p>The kernel copies written data into its cached page and then sends the write. If the page is
 * invalidated in between, as by another process's open, a read can fetch it again before the write
 * has been served. The kernel would then keep the old content, or zeros in place of appended data.
 * Requests are numbered in the order in which the kernel sends them, which reveals such a read. If
 * it is still running, it is repeated, because its readers would get the page before any drop.
 *
 * <p>A write can wait for the lock of a later page, or for the write-back of any, so such a read
 * can even be sent before it. Any read that follows a drop since the previous write may be one.
 */
final class RecentPageReads {
  /**
   * The maximum number of recorded reads. Beyond it, the oldest two are merged into one range,
   * which at worst causes an unnecessary invalidation.
   */
  private static final int READS_MAX = 256;

  private final Deque<PageRead> reads = new ArrayDeque<>(0);

  private final List<RunningRead> running = new ArrayList<>(0);

  /** A read that has not been answered yet. It has no equal. */
  static final class RunningRead {
    private final FileSpan span;
    private boolean lacksWrite;

    RunningRead(long offset, long bytes) {
      span = FileSpans.of(offset, offset + bytes);
    }
  }

  private record PageRead(long request, long offset, long end, long followedDrop) {
    PageRead merge(PageRead other) {
      return new PageRead(
          Math.max(request, other.request),
          Math.min(offset, other.offset),
          Math.max(end, other.end),
          Math.max(followedDrop, other.followedDrop));
    }
  }

  void add(long request, long offset, long bytes, long followedDrop) {
    if (reads.size() == READS_MAX) {
      reads.addFirst(reads.removeFirst().merge(reads.removeFirst()));
    }
    reads.addLast(new PageRead(request, offset, offset + bytes, followedDrop));
  }

  void begin(RunningRead read) {
    running.add(read);
  }

  /** Returns whether the read must be repeated. Its pages are locked, so once is enough. */
  boolean end(RunningRead read) {
    return running.remove(read) && read.lacksWrite;
  }

  /**
   * Returns the number of the latest drop that a read of this range has followed, or 0. Call it
   * before {@link #haveOvertaken}.
   */
  long followedDrop(long offset, long end) {
    return reads.stream()
        .filter(read -> Math.max(read.offset, offset) < Math.min(read.end, end))
        .mapToLong(PageRead::followedDrop)
        .max()
        .orElse(0);
  }

  /**
   * Whether a read has overtaken this write, whose data is stored by now. The kernel sends a file's
   * buffered writes one at a time, so earlier reads are forgotten.
   */
  boolean haveOvertaken(long request, long offset, long bytes) {
    for (RunningRead read : running) {
      read.lacksWrite |= FileSpans.overlap(read.span, FileSpans.of(offset, offset + bytes));
    }
    reads.removeIf(read -> read.request < request);
    return reads.stream().anyMatch(read -> read.offset < offset + bytes && offset < read.end);
  }
}
