package io.curvefs.runtime.simulation;

import org.jspecify.annotations.Nullable;

/** Code of a simulated process that has started and not yet returned. */
final class Task {
  final SimulatedProcess process;
  final Carrier carrier;
  private final EventLoop loop;

  boolean isBlocked;
  boolean isInterruptPending;
  @Nullable Event wakeUp;

  Task(EventLoop loop, SimulatedProcess process, Carrier carrier) {
    this.loop = loop;
    this.process = process;
    this.carrier = carrier;
  }

  /** Ends the task's current wait, if any. A wait may end spuriously, so waiters loop. */
  void wake() {
    loop.checkTurn();
    if (isBlocked && wakeUp == null) {
      wakeUp = loop.resumeAfter(this, loop.jitter());
    }
  }

  void interrupt() {
    if (isBlocked) {
      isInterruptPending = true;
      wake();
    } else {
      carrier.setInterruptFlag();
    }
  }
}
