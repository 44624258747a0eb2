package io.curvefs.tools.stats;

import java.util.Map;

/**
 * The change between two samples of counters.
 *
 * <p>A remount is detected by the start time of the process, because a new mount may already have
 * counted more than the old one.
 *
 * @param before the earlier values, by {@code name{tag=value}}
 * @param after the later values
 * @param seconds the time between them, greater than 0
 */
public record CounterSampleDelta(
    Map<String, Double> before, Map<String, Double> after, double seconds) {
  private static final String STARTED = "process.start.time.seconds";

  public CounterSampleDelta {
    if (!(seconds > 0)) {
      throw new IllegalArgumentException("an interval of " + seconds + " s");
    }
    before = Map.copyOf(before);
    after = Map.copyOf(after);
  }

  /**
   * Returns whether the samples come from different processes, which makes their difference
   * meaningless.
   */
  public boolean isRestarted() {
    return !now(STARTED, before).equals(now(STARTED, after));
  }

  private static Double now(String name, Map<String, Double> values) {
    return values.getOrDefault(name, Double.NaN);
  }

  /** Returns a value from the later sample; NaN if it is absent. */
  public double now(String name) {
    return now(name, after);
  }

  /**
   * Returns a counter's increase, summed over all tags. A counter that is new in the later sample
   * starts from 0.
   *
   * @return NaN if the counter does not exist or has decreased
   */
  public double increase(String counter) {
    double sum = Double.NaN;
    for (Map.Entry<String, Double> value : after.entrySet()) {
      if (isOf(counter, value.getKey())) {
        double grown = value.getValue() - before.getOrDefault(value.getKey(), 0.0);
        sum = Double.isNaN(sum) ? grown : sum + grown;
      }
    }
    return sum < 0 ? Double.NaN : sum;
  }

  private static boolean isOf(String counter, String name) {
    return name.startsWith(counter)
        && (name.length() == counter.length() || name.charAt(counter.length()) == '{');
  }

  public double perSecond(String counter) {
    return increase(counter) / seconds;
  }

  /** Returns the mean duration of a timer's events in milliseconds; NaN if there were none. */
  public double meanMillis(String timer) {
    double events = increase(timer);
    return events > 0 ? increase(timer + ".seconds") * 1000 / events : Double.NaN;
  }

  /** Returns a cache tier's hit rate in percent; NaN if there were no reads. */
  public double hitPercent(String tier) {
    double hits = increase("curvefs.cache.hits{tier=" + tier + "}");
    double reads = hits + increase("curvefs.cache.misses{tier=" + tier + "}");
    return reads > 0 ? hits * 100 / reads : Double.NaN;
  }
}
