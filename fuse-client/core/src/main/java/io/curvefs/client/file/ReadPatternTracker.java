package io.curvefs.client.file;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.readahead.FileRange;
import io.curvefs.cache.readahead.ReadAheadPlanner;
import io.curvefs.cache.readahead.ReadAheadPlanner.ReadAheadLimits;
import java.util.List;
import java.util.Map;
import java.util.function.BiPredicate;
import java.util.function.LongSupplier;

/**
 * Tracks the access pattern of an open file, even if its threads read out of order. Thread-safe.
 */
public final class ReadPatternTracker {
  private final long readAheadBytesMax;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final ReadAheadPlanner streams;

  /**
   * @param readAheadBytesMax the mount's read-ahead limit per stream; 0 disables read-ahead
   */
  public ReadPatternTracker(long readAheadBytesMax) {
    this(readAheadBytesMax, new ReadAheadPlanner(), System::nanoTime);
  }

  public ReadPatternTracker(
      long readAheadBytesMax, ReadAheadPlanner streams, LongSupplier nanoTime) {
    this.streams = streams;
    this.readAheadBytesMax = readAheadBytesMax;
    this.nanoTime = nanoTime;
  }

  public long readAheadBytesMax() {
    return readAheadBytesMax;
  }

  /** See {@link ReadAheadPlanner#expectColumns}. */
  public synchronized void expectColumns(long previousRunBytes) {
    streams.expectColumns(previousRunBytes);
  }

  public synchronized void expectNoColumns() {
    streams.expectNoColumns();
  }

  public synchronized boolean hasReads() {
    return streams.hasReads();
  }

  /** See {@link ReadAheadPlanner#columnRunBytes}. */
  public synchronized long columnRunBytes() {
    return streams.columnRunBytes();
  }

  /** See {@link ReadAheadPlanner#onRead}. */
  public synchronized ReadAheadPlanner.ReadAheadAdvice onRead(
      long offset, int length, long fileLength, ReadAheadLimits limits) {
    return streams.onRead(offset, length, fileLength, limits, nanoTime.getAsLong());
  }

  /** See {@link ReadAheadPlanner#onClose}. */
  public synchronized void onClose() {
    streams.onClose();
  }

  /** See {@link ReadAheadPlanner#onStall}. */
  public synchronized List<FileRange> stalled(
      long fileLength, ReadAheadLimits limits, long grownBytesMax) {
    return streams.onStall(fileLength, limits, grownBytesMax);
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
