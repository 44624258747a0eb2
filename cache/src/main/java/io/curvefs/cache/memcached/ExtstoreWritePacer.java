package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/**
 * Paces writes to an extstore server. memcached has no backpressure: when values arrive faster than
 * it flushes them, it evicts from memory however empty its SSD is. So a writer spends credit, and
 * renews it from the server's statistics. Thread-safe.
 *
 * <p>Without {@code ext_item_age=0} a server has only about 3 MiB of room, and several hosts that
 * write at once can still cause evictions.
 */
final class ExtstoreWritePacer {
  /** Other hosts see the same free memory, so each takes only a part, and not for long. */
  private static final int CREDIT_SHARE = 8;

  private static final long CREDIT_BYTES_MAX = 16 << 20;
  private static final long CREDIT_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long POLL_MILLIS_MAX = 16;

  /** Reads the server's statistics, behind everything that was sent before. */
  @FunctionalInterface
  interface Poll {
    MemcachedSlabUsage usage() throws IOException;
  }

  private final MemcachedServerCapacity capacity;
  private final Poll poll;

  @GuardedBy("this")
  private long credit;

  @GuardedBy("this")
  private long creditedAt;

  /** The flush count at which a wait last timed out without progress. */
  @GuardedBy("this")
  private long stalledAt = -1;

  ExtstoreWritePacer(MemcachedServerCapacity capacity, Poll poll) {
    this.capacity = capacity;
    this.poll = poll;
  }

  /**
   * Sends an item once the server has room for it, or at the deadline. A server that flushed
   * nothing during such a wait is not waited for again until it does. The item is sent under the
   * lock, so that the next poll counts it.
   *
   * @param deadline in {@link System#nanoTime}
   */
  synchronized void send(int itemBytes, long deadline, Runnable send)
      throws IOException, InterruptedException {
    if (credit < itemBytes || System.nanoTime() - creditedAt > CREDIT_NANOS) {
      long room = awaitRoom(itemBytes, deadline);
      credit = Math.min(CREDIT_BYTES_MAX, room / CREDIT_SHARE);
      creditedAt = System.nanoTime();
    }
    credit -= itemBytes;
    send.run();
  }

  @GuardedBy("this")
  private long awaitRoom(int itemBytes, long deadline) throws IOException, InterruptedException {
    MemcachedSlabUsage usage = poll.usage();
    long flushedBefore = usage.flushed();
    long pause = 1;
    while (usage.room(capacity, itemBytes) < itemBytes && usage.flushed() != stalledAt) {
      if (System.nanoTime() - deadline >= 0) {
        if (pause == POLL_MILLIS_MAX && usage.flushed() == flushedBefore) {
          stalledAt = flushedBefore;
        }
        break;
      }
      Thread.sleep(pause);
      pause = Math.min(POLL_MILLIS_MAX, 2 * pause);
      usage = poll.usage();
    }
    return usage.room(capacity, itemBytes);
  }
}
