package io.curvefs.client.mount;

import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Flushes all dirty data when a mount ends. Applications wait through a long outage, but an unmount
 * or shutdown must not, so the flush is abandoned once it has stalled for a while. Thread-safe.
 */
final class UnmountFlusher {
  private static final Logger log = LoggerFactory.getLogger(UnmountFlusher.class);

  private final String data;
  private final Runnable flush;
  private final LongSupplier progress;
  private final Duration stallTimeout;
  private final long timeoutsMax;
  private final AtomicLong timeouts = new AtomicLong();
  private volatile boolean isAbandoned;

  /**
   * Creates the flush.
   *
   * @param data what it flushes, for the log
   * @param progress changes while the flush advances, as the amount of dirty data does
   * @param stallTimeout how long that may stay unchanged before the flush is abandoned
   * @param timeoutsMax after how many such periods, summed over all runs, the flush is abandoned
   *     even though it advances
   */
  UnmountFlusher(
      String data, Runnable flush, LongSupplier progress, Duration stallTimeout, long timeoutsMax) {
    this.data = data;
    this.flush = flush;
    this.progress = progress;
    this.stallTimeout = stallTimeout;
    this.timeoutsMax = timeoutsMax;
  }

  /**
   * Runs the flush and returns whether it completed. Once a flush has been abandoned, later calls
   * do not wait.
   */
  boolean run() {
    long before = progress.getAsLong();
    CompletableFuture<Boolean> done =
        AbandonableCallRunner.start("final-flush", Executors.callable(flush, true));
    while (!isAbandoned) {
      try {
        return AbandonableCallRunner.await("the final flush", done, stallTimeout);
      } catch (AbandonableCallRunner.WorkTimeoutException e) {
        long now = progress.getAsLong();
        if (timeouts.incrementAndGet() >= timeoutsMax || now == before) {
          isAbandoned = true;
          log.error(
              "the final flush {} {} s: {} is lost",
              now == before ? "made no progress for" : "has not ended within",
              stallTimeout.toSeconds() * (now == before ? 1 : timeoutsMax),
              data);
        }
        before = now;
      } catch (IOException e) {
        log.error("the final flush failed", e);
        return false;
      }
    }
    return false;
  }
}
