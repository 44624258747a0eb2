package io.curvefs.cache.readahead;

import java.util.Collection;
import java.util.function.Predicate;

/**
 * Limits the read-ahead of a columnar file, whose runs end with their column chunk. A run is
 * expected to be as long as the recent runs of its file, or those of the previous file. One that is
 * longer is prefetched by its own length. The limit only ever lowers a window. Not thread-safe.
 */
final class ColumnRunLimit {
  /** The run length of a reader that scans whole files. */
  private static final long SCAN = Long.MAX_VALUE;

  /** A shorter run may be a small chunk and the kernel's read-ahead, and is read in ranges. */
  private static final long STREAM_BYTES_MIN = 2 * SequentialReadRun.LONG_BYTES;

  /** Once this fraction of a file has been read, all of it costs at most this multiple. */
  private static final int SCAN_PART = 3;

  private static final int RECENT_RUNS = 16;

  /** The run length in the previous file; 0 if unknown, or once a run of this file has ended. */
  private long previousRunBytes;

  private long bytesRead;
  private boolean isScanned;
  private long longestRunBytes;

  ColumnRunLimit(long previousRunBytes) {
    this.previousRunBytes = previousRunBytes;
  }

  void onRead(SequentialReadRun run, long bytes, long fileLength) {
    bytesRead += bytes;
    isScanned |= bytesRead >= fileLength / SCAN_PART;
    if (run.isSequential() && run.end < fileLength) { // the footer is no column
      longestRunBytes = Math.max(longestRunBytes, run.covered);
    }
  }

  /** Returns the run length to expect in the next file, or 0 if this one had no run. */
  long runBytes() {
    return isScanned ? SCAN : longestRunBytes;
  }

  /** Whether the reader seems to want the whole file, so that nothing is limited. */
  boolean isScan() {
    return isScanned || previousRunBytes == SCAN;
  }

  boolean isTooShortToStream(SequentialReadRun run) {
    return !isScan() && run.start > 0 && run.covered < STREAM_BYTES_MIN;
  }

  /**
   * Returns how far a run may be prefetched.
   *
   * @param streams the sequential runs of the file, least recently read first
   */
  long aheadBytesMax(
      SequentialReadRun run,
      Collection<SequentialReadRun> streams,
      Predicate<SequentialReadRun> isActive,
      long fileLength) {
    long expected = 0;
    int left = streams.size();
    for (SequentialReadRun other : streams) {
      if (left-- <= RECENT_RUNS && other != run && other.end < fileLength) {
        expected = Math.max(expected, other.covered);
      }
    }
    if (previousRunBytes > 0
        && streams.stream().anyMatch(other -> other.end < fileLength && !isActive.test(other))) {
      previousRunBytes = 0;
    }
    if (isScan()) {
      return Long.MAX_VALUE;
    }
    if (isTooShortToStream(run)) {
      return 0;
    }
    expected = Math.max(expected, previousRunBytes);
    if (run.covered <= expected) {
      return expected - run.covered;
    }
    // A run from the start of the file is the first column or, as likely, a scan.
    return run.covered * (run.start == 0 ? ReadAheadPlanner.SHORT_LENGTHS_AHEAD_MAX : 1);
  }
}
