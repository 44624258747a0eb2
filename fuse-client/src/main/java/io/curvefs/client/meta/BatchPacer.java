package io.curvefs.client.meta;

import io.curvefs.client.meta.MutationSender.MutationCall;
import io.curvefs.client.meta.MutationSender.MutationResult;
import io.curvefs.error.ErrorCodeException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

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

  private final Semaphore turn = new Semaphore(1, true);
  private volatile long loadUntil = System.nanoTime();

  private boolean isUnderLoad() {
    return loadUntil - System.nanoTime() > 0;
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
      long begun = System.nanoTime();
      MutationResult result = observe(batch.run());
      LockSupport.parkNanos(Math.min(System.nanoTime() - begun, PAUSE_NANOS_MAX));
      return result;
    } finally {
      turn.release();
    }
  }

  private MutationResult observe(MutationResult result) {
    if (result.reply().getForegroundLoad()) {
      loadUntil = System.nanoTime() + LOAD_NANOS;
    }
    return result;
  }
}
