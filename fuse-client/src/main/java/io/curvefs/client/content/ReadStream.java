package io.curvefs.client.content;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadStreams;
import java.util.List;
import java.util.Map;
import java.util.function.BiPredicate;

/**
 * Tracks the access pattern of an open file, even if its threads read out of order. Thread-safe.
 */
public final class ReadStream {
  private final long readAheadBytesMax;

  @GuardedBy("this")
  private final ReadStreams streams = new ReadStreams();

  /**
   * Creates a tracker.
   *
   * @param readAheadBytesMax the mount's read-ahead limit per stream; 0 disables read-ahead
   */
  public ReadStream(long readAheadBytesMax) {
    this.readAheadBytesMax = readAheadBytesMax;
  }

  public long readAheadBytesMax() {
    return readAheadBytesMax;
  }

  /** See {@link ReadStreams#onRead}. */
  public synchronized ReadStreams.Advice onRead(
      long offset, int length, long fileLength, ReadStreams.Limits limits) {
    return streams.onRead(offset, length, fileLength, limits, System.nanoTime());
  }

  /** See {@link ReadStreams#stalled}. */
  public synchronized List<FileRange> stalled(long fileLength, ReadStreams.Limits limits) {
    return streams.stalled(fileLength, limits);
  }

  /** The keys of the ranges that no active stream is going to read. */
  public synchronized <T> List<T> unneeded(Map<T, FileRange> ranges) {
    BiPredicate<Long, Long> needed = streams.needed();
    return ranges.entrySet().stream()
        .filter(each -> !needed.test(each.getValue().offset(), each.getValue().end()))
        .map(Map.Entry::getKey)
        .toList();
  }
}
