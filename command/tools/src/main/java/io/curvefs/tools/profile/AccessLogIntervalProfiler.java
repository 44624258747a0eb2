package io.curvefs.tools.profile;

import io.curvefs.client.accesslog.AccessRecord;
import io.curvefs.tools.profile.AccessLogAggregator.GroupingField;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Splits an access log into intervals by its timestamps, with one profile each. Lines are ordered
 * by completion but carry their start time, so a request that started before the current interval
 * still counts in it. Not thread-safe.
 */
public final class AccessLogIntervalProfiler {
  private final GroupingField by;
  private final @Nullable Duration length;
  private IntervalProfile part;

  /**
   * The requests of one interval.
   *
   * @param begin the start of the interval; null before the first record
   */
  public record IntervalProfile(@Nullable Instant begin, AccessLogAggregator profile) {}

  /** Without an interval length, the whole log is one interval. */
  public AccessLogIntervalProfiler(GroupingField by, @Nullable Duration length) {
    this.by = by;
    this.length = length;
    this.part = new IntervalProfile(null, new AccessLogAggregator(by));
  }

  /** Adds a line, and returns the interval that it ended, if any. */
  public Optional<IntervalProfile> add(String line) {
    Optional<AccessRecord> parsed = AccessRecord.parse(line);
    if (parsed.isEmpty()) {
      part.profile.addMalformed();
      return Optional.empty();
    }
    AccessRecord access = parsed.get();
    IntervalProfile ended = null;
    if (part.begin == null) {
      part = new IntervalProfile(access.time(), part.profile);
    } else if (length != null && !access.time().isBefore(part.begin.plus(length))) {
      ended = part;
      long passed = Duration.between(part.begin, access.time()).dividedBy(length);
      part =
          new IntervalProfile(
              part.begin.plus(length.multipliedBy(passed)), new AccessLogAggregator(by));
    }
    part.profile.add(access);
    return Optional.ofNullable(ended);
  }

  /** Returns the current, unfinished interval. */
  public IntervalProfile current() {
    return part;
  }
}
