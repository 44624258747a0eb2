package io.curvefs.tools.profile;

import io.curvefs.client.accesslog.AccessRecord;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Aggregates the requests of an access log by operation, user, process or inode. Not thread-safe.
 */
public final class AccessLogAggregator {
  /** The maximum number of distinct keys. Further keys are aggregated into one. */
  static final int KEYS_MAX = 100_000;

  static final String OTHERS = "others";

  private final GroupingField by;
  private final Map<String, LatencyHistogram> durations = new HashMap<>();
  private long records;
  private long malformed;

  public enum GroupingField {
    OP,
    UID,
    PID,
    INODE;

    private String key(AccessRecord access) {
      return switch (this) {
        case OP -> access.operation();
        case UID -> Long.toString(access.uid());
        case PID -> Long.toString(access.pid());
        case INODE -> Long.toString(access.inode());
      };
    }
  }

  /**
   * The statistics of one key.
   *
   * @param averageMicros the mean latency
   * @param p99Micros the 99th percentile latency, at most 3 % too high
   * @param totalSeconds the total time of its requests
   * @param sharePercent its share of the time of all requests in the profile
   */
  public record ProfileRow(
      String key,
      long count,
      double averageMicros,
      long p99Micros,
      double totalSeconds,
      double sharePercent) {}

  public AccessLogAggregator(GroupingField by) {
    this.by = by;
  }

  /** Adds a log line. A line that cannot be parsed counts as malformed. */
  public void add(String line) {
    AccessRecord.parse(line).ifPresentOrElse(this::add, this::addMalformed);
  }

  public void addMalformed() {
    malformed++;
  }

  public void add(AccessRecord access) {
    records++;
    String key = by.key(access);
    if (durations.size() >= KEYS_MAX && !durations.containsKey(key)) {
      key = OTHERS;
    }
    durations.computeIfAbsent(key, k -> new LatencyHistogram()).add(access.micros());
  }

  /** Returns the number of requests added. */
  public long records() {
    return records;
  }

  /** Returns the number of lines that could not be parsed. */
  public long malformed() {
    return malformed;
  }

  /** Returns at most {@code top} keys, by descending total time. */
  public List<ProfileRow> lines(int top) {
    double total =
        Math.max(1, durations.values().stream().mapToLong(LatencyHistogram::total).sum());
    return durations.entrySet().stream()
        .map(
            entry -> {
              LatencyHistogram all = entry.getValue();
              return new ProfileRow(
                  entry.getKey(),
                  all.count(),
                  (double) all.total() / all.count(),
                  all.percentile(99),
                  all.total() / 1e6,
                  all.total() * 100 / total);
            })
        .sorted(
            Comparator.comparingDouble(ProfileRow::totalSeconds)
                .reversed()
                .thenComparing(ProfileRow::key))
        .limit(top)
        .toList();
  }
}
