package io.curvefs.client.mount;

import io.curvefs.cache.queue.OwnThread;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Flushes all dirty data when a mount ends. Applications wait through a long outage, but an unmount
 * or shutdown must not, so the flush is abandoned once it has stalled for a while. Thread-safe.
 */
final class FinalFlush {
  private static final Logger log = LoggerFactory.getLogger(FinalFlush.class);

  private final Runnable flush;
  private final LongSupplier dirtyBytes;
  private final Duration stallMax;
  private volatile boolean hasGivenUp;

  /**
   * Creates the flush.
   *
   * @param stallMax how long the amount of dirty data may stay unchanged before the flush is
   *     abandoned
   */
  FinalFlush(Runnable flush, LongSupplier dirtyBytes, Duration stallMax) {
    this.flush = flush;
    this.dirtyBytes = dirtyBytes;
    this.stallMax = stallMax;
  }

  /**
   * Runs the flush and returns whether it completed. Once a flush has been abandoned, later calls
   * do not wait.
   */
  boolean run() {
    long before = dirtyBytes.getAsLong();
    CompletableFuture<Boolean> done =
        OwnThread.begin("final-flush", Executors.callable(flush, true));
    while (!hasGivenUp) {
      try {
        return OwnThread.await("the final flush", done, stallMax);
      } catch (OwnThread.NoAnswerException e) {
        long now = dirtyBytes.getAsLong();
        if (now == before) {
          hasGivenUp = true;
          log.error(
              "the final flush made no progress for {} s: data that was written but not yet fsynced or closed is lost",
              stallMax.toSeconds());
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
