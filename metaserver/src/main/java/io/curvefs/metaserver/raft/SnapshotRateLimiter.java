package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.storage.SnapshotThrottle;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;

/**
 * Paces the snapshot data that a process sends and receives across all of its groups, so that
 * transfers leave bandwidth for requests. JRaft calls it before each segment. Thread-safe.
 */
final class SnapshotRateLimiter implements SnapshotThrottle {
  /** With fewer and larger segments, requests would queue behind a segment. */
  private static final int PIECES_PER_SECOND = 100;

  /**
   * Maximum wait per call. Callers are Raft's request-handling threads, so this limits both how
   * long each blocks and how many block at a time.
   */
  private static final long WAIT_NANOS_MAX = TimeUnit.MILLISECONDS.toNanos(50);

  private final LongSupplier nanoTime;
  private final LongConsumer pause;

  @GuardedBy("this")
  private ByteRateLimiter rate;

  /**
   * Creates the throttle.
   *
   * @param nanoTime the monotonic clock
   * @param pause sleeps for the given number of nanoseconds
   */
  SnapshotRateLimiter(long bytesPerSecond, LongSupplier nanoTime, LongConsumer pause) {
    this.nanoTime = nanoTime;
    this.pause = pause;
    this.rate = newRate(bytesPerSecond, nanoTime);
  }

  private static ByteRateLimiter newRate(long bytesPerSecond, LongSupplier nanoTime) {
    return new ByteRateLimiter(bytesPerSecond, Duration.ofNanos(WAIT_NANOS_MAX), nanoTime);
  }

  /**
   * Changes the rate limit.
   *
   * @param newBytesPerSecond the new limit, or 0 for none
   */
  synchronized void set(long newBytesPerSecond) {
    if (newBytesPerSecond != rate.bytesPerSecond()) {
      rate = newRate(newBytesPerSecond, nanoTime);
    }
  }

  /**
   * Waits until a segment may be transferred.
   *
   * @return the segment's size in bytes, or 0 if too many callers are waiting, in which case JRaft
   *     retries in a second
   */
  @Override
  public long throttledByThroughput(long bytes) {
    long piece;
    long wait;
    synchronized (this) {
      if (rate.isUnlimited()) {
        return bytes;
      }
      wait = rate.reserve(0); // for the earlier segments
      if (wait > WAIT_NANOS_MAX) {
        return 0;
      }
      piece =
          Math.min(
              bytes,
              Math.max(JRaftHost.PIECE_STEP_BYTES, rate.bytesPerSecond() / PIECES_PER_SECOND));
      rate.reserve(piece);
    }
    if (wait > 0) {
      pause.accept(wait);
    }
    return piece;
  }
}
