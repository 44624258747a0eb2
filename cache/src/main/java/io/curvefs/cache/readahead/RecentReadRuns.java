package io.curvefs.cache.readahead;

import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.Iterator;
import org.jspecify.annotations.Nullable;

/**
 * The most recently read runs of a file, indexed by their ends, because all readers of the file
 * wait while one searches for its run. A run must not change while it is here. Not thread-safe.
 */
final class RecentReadRuns {
  private final int runsMax;
  private final long gapBytesMax;

  /** In the order of {@link SequentialReadRun#lastRead}. */
  private final Deque<SequentialReadRun> runs = new ArrayDeque<>(1);

  /**
   * Hash tables by {@link #rangeOf}, chained through the runs, so that a read allocates nothing.
   * Their length is a power of two.
   */
  private @Nullable SequentialReadRun[] byStart = new SequentialReadRun[2];

  private @Nullable SequentialReadRun[] byEnd = new SequentialReadRun[2];

  /**
   * @param gapBytesMax the distance up to which a read continues a run of any age
   */
  RecentReadRuns(int runsMax, long gapBytesMax) {
    this.runsMax = runsMax;
    this.gapBytesMax = gapBytesMax;
  }

  /** Returns the runs, least recently read first. The caller must not modify them. */
  Collection<SequentialReadRun> all() {
    return runs;
  }

  @Nullable SequentialReadRun latest() {
    return runs.peekLast();
  }

  /** Adds the run that was read last, and drops the oldest one if there are too many. */
  void add(SequentialReadRun run) {
    if (runs.size() == runsMax) {
      unindex(runs.removeFirst());
    } else if (runs.size() == byStart.length) {
      byStart = new SequentialReadRun[2 * runs.size()];
      byEnd = new SequentialReadRun[2 * runs.size()];
      runs.forEach(this::index);
    }
    runs.addLast(run);
    index(run);
  }

  /** Removes a run that is here. */
  void remove(SequentialReadRun run) {
    runs.removeLastOccurrence(run);
    unindex(run);
  }

  private void index(SequentialReadRun run) {
    int start = slotOf(rangeOf(run.start));
    run.nextByStart = byStart[start];
    byStart[start] = run;
    int end = slotOf(rangeOf(run.end));
    run.nextByEnd = byEnd[end];
    byEnd[end] = run;
  }

  private void unindex(SequentialReadRun run) {
    int start = slotOf(rangeOf(run.start));
    if (byStart[start] == run) {
      byStart[start] = run.nextByStart;
    }
    for (SequentialReadRun other = byStart[start]; other != null; other = other.nextByStart) {
      if (other.nextByStart == run) {
        other.nextByStart = run.nextByStart;
      }
    }
    int end = slotOf(rangeOf(run.end));
    if (byEnd[end] == run) {
      byEnd[end] = run.nextByEnd;
    }
    for (SequentialReadRun other = byEnd[end]; other != null; other = other.nextByEnd) {
      if (other.nextByEnd == run) {
        other.nextByEnd = run.nextByEnd;
      }
    }
  }

  /** The offsets within the allowed gap of any one offset are in at most two such ranges. */
  private long rangeOf(long offset) {
    return offset >> (Long.SIZE - Long.numberOfLeadingZeros(gapBytesMax));
  }

  /** Multiplies by the golden ratio, because offsets are aligned. */
  private int slotOf(long range) {
    return (int) ((range * 0x9e3779b97f4a7c15L) >>> Long.numberOfLeadingZeros(byStart.length - 1L));
  }

  /**
   * Returns the nearest run that a read continues, and among equally near ones the latest.
   *
   * @param recentSince runs from this read on tolerate a gap of {@link
   *     SequentialReadRun#NEAR_BYTES}; they are searched linearly
   */
  @Nullable SequentialReadRun nearest(long from, long to, long recentSince) {
    SequentialReadRun nearest = null;
    for (Iterator<SequentialReadRun> older = runs.descendingIterator(); older.hasNext(); ) {
      SequentialReadRun run = older.next();
      if (run.lastRead < recentSince) {
        break;
      }
      nearest = nearer(nearest, run, from, to, SequentialReadRun.NEAR_BYTES);
    }
    for (long range = rangeOf(from - gapBytesMax), last = lastRangeNear(from);
        range <= last;
        range++) {
      for (SequentialReadRun run = byEnd[slotOf(range)]; run != null; run = run.nextByEnd) {
        nearest = nearer(nearest, run, from, to, gapBytesMax);
      }
    }
    for (long range = rangeOf(to - gapBytesMax), last = lastRangeNear(to); range <= last; range++) {
      for (SequentialReadRun run = byStart[slotOf(range)]; run != null; run = run.nextByStart) {
        nearest = nearer(nearest, run, from, to, gapBytesMax);
      }
    }
    return nearest;
  }

  /** Stays below {@code Long.MAX_VALUE}, at which a read may end but no run starts. */
  private long lastRangeNear(long offset) {
    return rangeOf(Math.min(offset, Long.MAX_VALUE - 1 - gapBytesMax) + gapBytesMax);
  }

  private static @Nullable SequentialReadRun nearer(
      @Nullable SequentialReadRun nearest,
      SequentialReadRun run,
      long from,
      long to,
      long gapBytes) {
    long distance = run.distance(from, to);
    if (distance > gapBytes) {
      return nearest;
    }
    if (nearest == null) {
      return run;
    }
    int order = Long.compare(distance, nearest.distance(from, to));
    return order < 0 || (order == 0 && run.lastRead > nearest.lastRead) ? run : nearest;
  }
}
