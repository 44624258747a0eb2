package io.curvefs.metaserver.coordinator;

import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** Long work of the coordinator, taken up each second on a thread of its own. */
abstract class Jobs implements AutoCloseable {
  /** Closed with this. */
  final ScheduledExecutorService thread;

  /** Whether a tick is queued besides those at fixed times. */
  private final AtomicBoolean woken = new AtomicBoolean();

  Jobs(ScheduledExecutorService thread) {
    this.thread = thread;
  }

  public final void start() {
    thread.scheduleWithFixedDelay(this::tick, 0, 1, TimeUnit.SECONDS);
  }

  /**
   * There may be work: do not wait for the next tick. One is enough, however many ask: requests
   * have their turn on the same thread.
   */
  final void wake() {
    if (!woken.getAndSet(true)) {
      try {
        thread.execute(this::tick);
      } catch (RejectedExecutionException e) {
        // the server ends: the next leader goes on
      }
    }
  }

  final void tick() {
    woken.set(false);
    work();
  }

  /** Does what there is to do now. */
  abstract void work();

  @Override
  public final void close() {
    thread.shutdownNow();
  }
}
