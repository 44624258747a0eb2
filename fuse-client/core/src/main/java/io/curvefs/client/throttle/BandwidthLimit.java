package io.curvefs.client.throttle;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Admits the concurrent transfers of one direction at a rate. Thread-safe.
 *
 * <p>Invariant: of the large and the speculative transfers, only one at a time reserves bandwidth.
 * A small one therefore does not wait for a whole read-ahead window or checkpoint. The next turn
 * goes to the longest-waiting transfer that somebody waits for, and only otherwise to a speculative
 * one. A small speculative transfer that somebody has begun to wait for needs no turn any more.
 */
public final class BandwidthLimit {
  private static final long SMALL_BYTES_MAX = 1L << 20;

  private final ByteRateLimiter rate;

  /** In the order of arrival. Empty unless the turn is taken. */
  @GuardedBy("this")
  private final List<Waiter> waiters = new ArrayList<>();

  @GuardedBy("this")
  private boolean isTurnTaken;

  /**
   * Describes a transfer whose data may never be needed. Its suppliers must not block.
   *
   * @param sequence the lowest goes first among the transfers that nobody waits for
   * @param isAwaited whether somebody has begun to wait for it
   * @param isWanted whether it may still be needed
   */
  public record Speculation(long sequence, BooleanSupplier isAwaited, BooleanSupplier isWanted) {}

  private static final class Waiter {
    final @Nullable Speculation speculation;
    final boolean isSmall;
    final CountDownLatch decided = new CountDownLatch(1);
    volatile boolean hasTurn;
    volatile boolean isCancelled;

    Waiter(@Nullable Speculation speculation, boolean isSmall) {
      this.speculation = speculation;
      this.isSmall = isSmall;
    }
  }

  public BandwidthLimit(ByteRateLimiter rate) {
    this.rate = rate;
  }

  public static boolean isSmall(long bytes) {
    return bytes <= SMALL_BYTES_MAX;
  }

  public boolean isUnlimited() {
    return rate.isUnlimited();
  }

  public long bytesPerSecond() {
    return rate.bytesPerSecond();
  }

  /** Waits until a transfer of this size may start. */
  public void admit(long bytes) throws InterruptedException {
    admit(bytes, null);
  }

  /**
   * Like {@link #admit(long)}, for a transfer that may be speculative.
   *
   * @throws CancellationException if it became unwanted while it waited; it has used no bandwidth
   */
  public void admit(long bytes, @Nullable Speculation speculation) throws InterruptedException {
    if (isUnlimited() || (isSmall(bytes) && speculation == null)) {
      rate.throttle(bytes);
      return;
    }
    Waiter waiter = new Waiter(speculation, isSmall(bytes));
    try {
      enqueue(waiter);
      waiter.decided.await();
      if (waiter.isCancelled) {
        throw new CancellationException("the transfer is no longer needed");
      }
      rate.throttle(bytes);
    } finally {
      leave(waiter);
    }
  }

  /** Returns the number of transfers that wait for their turn. */
  public synchronized int waiting() {
    return waiters.size();
  }

  private synchronized void enqueue(Waiter waiter) {
    waiters.add(waiter);
    if (!isTurnTaken) {
      passTurn();
    }
  }

  private synchronized void leave(Waiter waiter) {
    if (waiter.hasTurn) {
      passTurn();
    } else {
      waiters.remove(waiter);
    }
  }

  @GuardedBy("this")
  private void passTurn() {
    admitAwaitedSmall();
    Waiter next = selectNext();
    isTurnTaken = next != null;
    if (next != null) {
      waiters.remove(next);
      next.hasTurn = true;
      next.decided.countDown();
    }
  }

  /** They do not take the turn, because a stream of them would starve the large transfers. */
  @GuardedBy("this")
  private void admitAwaitedSmall() {
    for (Iterator<Waiter> all = waiters.iterator(); all.hasNext(); ) {
      Waiter waiter = all.next();
      Speculation speculation = waiter.speculation;
      if (waiter.isSmall && speculation != null && speculation.isAwaited.getAsBoolean()) {
        all.remove();
        waiter.decided.countDown();
      }
    }
  }

  /** Cancels the unwanted transfers that it passes. */
  @GuardedBy("this")
  private @Nullable Waiter selectNext() {
    Waiter earliest = null;
    long lowest = Long.MAX_VALUE;
    for (Iterator<Waiter> all = waiters.iterator(); all.hasNext(); ) {
      Waiter waiter = all.next();
      Speculation speculation = waiter.speculation;
      if (speculation == null || speculation.isAwaited.getAsBoolean()) {
        return waiter;
      }
      if (!speculation.isWanted.getAsBoolean()) {
        all.remove();
        waiter.isCancelled = true;
        waiter.decided.countDown();
      } else if (speculation.sequence <= lowest) {
        lowest = speculation.sequence;
        earliest = waiter;
      }
    }
    return earliest;
  }
}
