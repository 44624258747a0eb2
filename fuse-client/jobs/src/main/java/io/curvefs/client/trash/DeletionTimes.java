package io.curvefs.client.trash;

import java.time.Instant;
import java.util.LongSummaryStatistics;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Finds the last removal among deletion times: the latest run of deletions without a pause of more
 * than a second. Not thread-safe.
 */
public final class DeletionTimes {
  private static final int PAUSE_MILLIS = 1000;

  private final NavigableMap<Long, LongSummaryStatistics> bySecond = new TreeMap<>();

  /**
   * The last of several removals.
   *
   * @param start a whole second that is later than all earlier deletions
   * @param earlier the number of entries deleted before it
   */
  public record LastRemoval(Instant start, long earlier) {}

  void add(Instant deleted) {
    bySecond
        .computeIfAbsent(deleted.getEpochSecond(), second -> new LongSummaryStatistics())
        .accept(deleted.toEpochMilli());
  }

  /** Returns the last removal, or empty if there was at most one. */
  Optional<LastRemoval> lastRemoval() {
    LongSummaryStatistics later = null;
    for (LongSummaryStatistics second : bySecond.descendingMap().values()) {
      if (later != null && later.getMin() - second.getMax() > PAUSE_MILLIS) {
        long start = Instant.ofEpochMilli(later.getMin()).getEpochSecond();
        long earlier =
            bySecond.headMap(start).values().stream()
                .mapToLong(LongSummaryStatistics::getCount)
                .sum();
        return Optional.of(new LastRemoval(Instant.ofEpochSecond(start), earlier));
      }
      later = second;
    }
    return Optional.empty();
  }
}
