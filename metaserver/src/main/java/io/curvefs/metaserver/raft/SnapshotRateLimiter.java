package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.storage.SnapshotThrottle;
import com.google.errorprone.annotations.concurrent.GuardedBy;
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

  /** The rate limit, or 0 for none. */
  @GuardedBy("this")
  private long bytesPerSecond;

  /** The earliest time at which the next segment may be transferred. */
  @GuardedBy("this")
  private long next;

  /**
   * Creates the throttle.
   *
   * @param nanoTime the monotonic clock
   * @param pause sleeps for the given number of nanoseconds
   */
  SnapshotRateLimiter(long bytesPerSecond, LongSupplier nanoTime, LongConsumer pause) {
    this.bytesPerSecond = bytesPerSecond;
    this.nanoTime = nanoTime;
    this.pause = pause;
    this.next = nanoTime.getAsLong();
  }

  /**
   * Changes the rate limit.
   *
   * @param newBytesPerSecond the new limit, or 0 for none
   */
  synchronized void set(long newBytesPerSecond) {
    bytesPerSecond = newBytesPerSecond;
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
      if (bytesPerSecond == 0) {
        return bytes;
      }
      long now = nanoTime.getAsLong();
      // catch up after short delays, but do not accumulate credit while idle
      wait = Math.max(next - now, -WAIT_NANOS_MAX);
      if (wait > WAIT_NANOS_MAX) {
        return 0;
      }
      piece =
          Math.min(bytes, Math.max(JRaftHost.PIECE_STEP_BYTES, bytesPerSecond / PIECES_PER_SECOND));
      next = now + wait + piece * TimeUnit.SECONDS.toNanos(1) / bytesPerSecond;
    }
    if (wait > 0) {
      pause.accept(wait);
    }
    return piece;
  }
}
