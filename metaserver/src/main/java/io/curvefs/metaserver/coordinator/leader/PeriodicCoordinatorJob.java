package io.curvefs.metaserver.coordinator.leader;

import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** Long-running coordinator work that runs every second on a dedicated thread. */
public abstract class PeriodicCoordinatorJob implements AutoCloseable {
  /** Shut down when this object is closed. */
  protected final ScheduledExecutorService thread;

  /** Whether an extra tick is queued in addition to the periodic ones. */
  private final AtomicBoolean woken = new AtomicBoolean();

  protected PeriodicCoordinatorJob(ScheduledExecutorService thread) {
    this.thread = thread;
  }

  public final void start() {
    thread.scheduleWithFixedDelay(this::tick, 0, 1, TimeUnit.SECONDS);
  }

  /**
   * Schedules an immediate tick. Concurrent calls queue only one, so that requests on the same
   * thread are not starved.
   */
  public final void wake() {
    if (!woken.getAndSet(true)) {
      try {
        thread.execute(this::tick);
      } catch (RejectedExecutionException e) {
        // the server is shutting down; the next leader continues
      }
    }
  }

  public final void tick() {
    woken.set(false);
    work();
  }

  /** Performs the work that is currently due. */
  protected abstract void work();

  @Override
  public final void close() {
    thread.shutdownNow();
  }
}
