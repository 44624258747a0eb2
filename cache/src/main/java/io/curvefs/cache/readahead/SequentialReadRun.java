package io.curvefs.cache.readahead;

import org.jspecify.annotations.Nullable;

/**
 * A range of a file that was read without large gaps, and that grows at either end. Not
 * thread-safe.
 *
 * <p>A run is sequential only if it has read half of the bytes that it has passed. By distance
 * alone, all random reads of a small file would look sequential.
 */
final class SequentialReadRun {
  /** A read this close to an end continues the run: the kernel's requests arrive out of order. */
  static final long NEAR_BYTES = 512L << 10;

  /** From the start of a file, this much may begin a stream; see {@link StreamPredictor}. */
  static final long FROM_START_BYTES = 128L << 10;

  /** Anything shorter may be a record in a large file. */
  static final long LONG_BYTES = 1L << 20;

  /** Fewer reads may be one large record, or adjacent by chance. */
  private static final int READS_MIN = 3;

  /** Linux answers a record just above its window of 512 KiB with three requests of that size. */
  private static final long RECORD_WITH_READ_AHEAD_BYTES = READS_MIN * (512L << 10);

  long start;
  long end;

  /** Bytes between start and end that were read. */
  long covered;

  /** Read-ahead has been requested from this offset to {@link #requestedEnd}. */
  long requestedStart;

  long requestedEnd;
  boolean backward;
  boolean wasEverBackward;

  /** Whether it has been counted as a long run. */
  boolean isCounted;

  /** Sequence number and time of the last read that continued the run. */
  long lastRead;

  long lastNanos;

  /** The hash chains of {@link RecentReadRuns}. */
  @Nullable SequentialReadRun nextByStart;

  @Nullable SequentialReadRun nextByEnd;

  /** The bytes of the latest reads that were adjacent and equally long, as page faults are. */
  long streakBytes;

  private long streakEnd;
  private long streakReadBytes;

  private int reads = 1;

  SequentialReadRun(long start, long end) {
    this.start = start;
    this.end = end;
    this.covered = end - start;
    this.requestedStart = start;
    this.requestedEnd = end;
    this.streakBytes = end - start;
    this.streakReadBytes = end - start;
    this.streakEnd = end;
  }

  /** Gives this run and the one that has the file's latest read the same streak, for a merge. */
  void shareStreak(SequentialReadRun latest) {
    if (streakEnd == latest.streakEnd - latest.streakBytes
        && streakReadBytes == latest.streakReadBytes) {
      latest.streakBytes += streakBytes;
    }
    streakBytes = latest.streakBytes;
    streakEnd = latest.streakEnd;
    streakReadBytes = latest.streakReadBytes;
  }

  /** Returns the gap between a range and the end of the run that it would continue. */
  long distance(long from, long to) {
    return Math.min(Math.abs(from - end), Math.abs(to - start));
  }

  /**
   * Merges another run or a single read, and sets the direction to the side on which the run grew.
   */
  void absorb(SequentialReadRun other) {
    boolean grows = other.start < start || other.end > end;
    if (grows) {
      backward = other.end <= end;
      wasEverBackward |= backward || other.wasEverBackward;
      reads = Math.min(READS_MIN + 1, reads + other.reads);
    }
    start = Math.min(start, other.start);
    end = Math.max(end, other.end);
    covered = Math.min(covered + other.covered, end - start);
    requestedStart = Math.min(requestedStart, other.requestedStart);
    requestedEnd = Math.max(requestedEnd, other.requestedEnd);
    isCounted |= other.isCounted;
  }

  /** Returns whether fetching whole blocks is worthwhile for this run. */
  boolean isSequential() {
    return isDense() && (start == 0 ? covered >= FROM_START_BYTES : isLong());
  }

  /** Whether it is longer than a record, and so is likely to continue. */
  boolean isLong() {
    int readsMin = covered > RECORD_WITH_READ_AHEAD_BYTES ? READS_MIN : READS_MIN + 1;
    return isDense() && covered >= LONG_BYTES && (start == 0 || reads >= readsMin);
  }

  private boolean isDense() {
    return covered >= (end - start) / 2;
  }

  /**
   * Returns whether a range is near the run's current position or within its requested read-ahead.
   */
  boolean needs(long from, long to) {
    return (from <= Math.max(end, requestedEnd) && to > end - LONG_BYTES)
        || (wasEverBackward && to >= Math.min(start, requestedStart) && from - LONG_BYTES < start);
  }
}
