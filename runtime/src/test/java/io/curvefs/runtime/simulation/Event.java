package io.curvefs.runtime.simulation;

import org.jspecify.annotations.Nullable;

/** The start of a task, or the resumption of a blocked one, at a point in simulated time. */
final class Event implements Comparable<Event> {
  final SimulatedProcess process;

  /** Whether the event keeps its order among other such events when its process is paused. */
  final boolean isOrdered;

  long time;
  long sequence;
  @Nullable Runnable action;
  @Nullable Task resumed;

  Event(SimulatedProcess process, boolean isOrdered) {
    this.process = process;
    this.isOrdered = isOrdered;
  }

  void cancel() {
    action = null;
    resumed = null;
  }

  boolean isCancelled() {
    return action == null && resumed == null;
  }

  @Override
  public int compareTo(Event other) {
    int byTime = Long.compare(time, other.time);
    return byTime != 0 ? byTime : Long.compare(sequence, other.sequence);
  }
}
