package io.curvefs.tools.doctor;

import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.tools.doctor.DoctorReport.Interval;
import java.util.ArrayList;
import java.util.List;

/** A bounded series of intervals, whose resolution halves whenever it is full. */
final class Timeline {
  static final int INTERVALS_MAX = 240;

  private final List<Interval> intervals = new ArrayList<>();
  private double secondsMin = 0.5;

  void add(Interval next) {
    int last = intervals.size() - 1;
    // The rates of a very short final interval would be noise.
    if (last >= 0 && (intervals.get(last).seconds() < secondsMin || next.seconds() < 0.5)) {
      intervals.set(last, merge(intervals.get(last), next));
    } else {
      intervals.add(next);
    }
    if (intervals.size() > INTERVALS_MAX) {
      List<Interval> finer = intervals();
      intervals.clear();
      secondsMin = 2 * secondsMin + 0.5; // half a sample less than 2, 4, 8 ... samples
      finer.forEach(this::add);
    }
  }

  List<Interval> intervals() {
    return List.copyOf(intervals);
  }

  private static Interval merge(Interval first, Interval second) {
    double seconds = first.seconds() + second.seconds();
    return new Interval(
        first.startSeconds(),
        seconds,
        TierUsage.byTier(tier -> first.tier(tier).plus(second.tier(tier))),
        (first.inFlight() * first.seconds() + second.inFlight() * second.seconds()) / seconds);
  }
}
