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
 * Flushes all dirty data when a mount ends. A job waits through a long outage, but an unmount or a
 * shutdown must not: the flush is given up once it has made no progress for a while. Thread-safe.
 */
final class FinalFlush {
  private static final Logger log = LoggerFactory.getLogger(FinalFlush.class);

  private final Runnable flush;
  private final LongSupplier dirtyBytes;
  private final Duration stallMax;
  private volatile boolean hasGivenUp;

  /**
   * @param stallMax how long the amount of dirty data may stay unchanged
   */
  FinalFlush(Runnable flush, LongSupplier dirtyBytes, Duration stallMax) {
    this.flush = flush;
    this.dirtyBytes = dirtyBytes;
    this.stallMax = stallMax;
  }

  /** Returns whether the flush has ended. After giving up once, it does not wait again. */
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
