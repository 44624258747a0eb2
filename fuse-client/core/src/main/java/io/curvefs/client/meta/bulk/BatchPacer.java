package io.curvefs.client.meta.bulk;

import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.MutationSender.MutationCall;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Makes a mount's removal batches yield to applications. A change waits for the batch before it in
 * its Raft group, and competes with the others for CPU. While a metaserver reports foreground load,
 * batches are therefore small, sent one at a time, and each is followed by a pause as long as it
 * took. Thread-safe.
 */
final class BatchPacer {
  private static final int ENTRIES = 512;
  private static final int ENTRIES_UNDER_LOAD = 16;
  private static final long LOAD_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long PAUSE_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(10);

  private final Scheduler scheduler;
  private final Semaphore turn;
  private volatile long loadUntil;

  BatchPacer(Scheduler scheduler) {
    this.scheduler = scheduler;
    this.turn = scheduler.newSemaphore(1, true);
    this.loadUntil = scheduler.nanoTime();
  }

  private boolean isUnderLoad() {
    return loadUntil - scheduler.nanoTime() > 0;
  }

  /** Returns the number of files for the next batch. */
  int entries() {
    return isUnderLoad() ? ENTRIES_UNDER_LOAD : ENTRIES;
  }

  MutationResult send(MutationCall batch) throws ErrorCodeException {
    if (!isUnderLoad()) {
      return observe(batch.run());
    }
    turn.acquireUninterruptibly(); // the holder's request has a timeout
    try {
      long begun = scheduler.nanoTime();
      MutationResult result = observe(batch.run());
      scheduler.pause(Duration.ofNanos(Math.min(scheduler.nanoTime() - begun, PAUSE_NANOS_MAX)));
      return result;
    } finally {
      turn.release();
    }
  }

  private MutationResult observe(MutationResult result) {
    if (result.reply().getForegroundLoad()) {
      loadUntil = scheduler.nanoTime() + LOAD_NANOS;
    }
    return result;
  }
}
