package io.curvefs.objectstore.aws;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.flow.ConcurrencyLimit;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides when each put is sent. Small and large puts have separate lanes, so that a log's fsync
 * does not wait behind the blocks of a checkpoint. Each lane sends in FIFO order, within a window
 * that tracks the bandwidth-delay product. Thread-safe; invokes puts without holding its lock.
 */
final class PutQueue {
  /** The unit of the windows. */
  private static final long BLOCK_BYTES = 4L << 20;

  private static final long SMALL_BYTES_MAX = 1L << 20;

  /** The minimum that a put is charged against its window, to account for per-request overhead. */
  private static final long CHARGE_BYTES_MIN = BLOCK_BYTES / 8;

  /** A put that takes less than its timeout divided by this raises the ceiling. */
  private static final int FAST_PART = 12;

  /** A put that takes more than its timeout divided by this lowers the ceiling. */
  private static final int SLOW_PART = 6;

  /**
   * Caps the timeout used for those thresholds. A longer timeout is meant for outages and does not
   * make a slow put acceptable.
   */
  private static final Duration PACE_MAX = Duration.ofSeconds(60);

  private final int laneCountMax;
  private final long fastNanos;
  private final long slowNanos;
  private final long hopelessNanos;
  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private final Lane small;

  @GuardedBy("this")
  private final Lane large;

  /**
   * Bytes in flight per lane that the link has shown it can carry well within the timeout. It only
   * matters before the first put has completed, and on a slow link. A single put is always sent.
   */
  @GuardedBy("this")
  private long ceiling = BLOCK_BYTES;

  @GuardedBy("this")
  private long lastSuccessNanos;

  /**
   * Number of pending calls to dispatch puts. Only the first caller's thread dispatches, on behalf
   * of all.
   */
  private final AtomicInteger senders = new AtomicInteger();

  private record Waiting(Put put, long sinceNanos) {}

  /** Puts of one size class; guarded by the queue. */
  private static final class Lane {
    final ConcurrencyLimit blocks;
    final Deque<Waiting> waiting = new ArrayDeque<>();

    /** The puts in flight, with the time at which each was sent. */
    final Map<Put, Long> sent = new HashMap<>();

    long sentBytes;
    long chargedBytes;

    Lane(long blocksMax) {
      blocks = new ConcurrencyLimit((int) Math.max(1, blocksMax));
    }

    long windowBytes() {
      return blocks.limit() * BLOCK_BYTES;
    }
  }

  /** A queued upload, compared by identity. */
  interface Put {
    long bytes();

    /** Starts the upload. Must not block. */
    void send();

    /** Fails the upload without sending it, because it would fail as other puts did. */
    void giveUp(ObjectStoreException failure);
  }

  /**
   * Creates a queue.
   *
   * @param countMax the maximum number of puts in flight, half of them in each lane
   * @param bound the timeout of one put, counted from when it is sent
   */
  PutQueue(int countMax, Duration bound, LongSupplier nanoClock) {
    long paceNanos = Math.min(bound.toNanos(), PACE_MAX.toNanos());
    this.fastNanos = paceNanos / FAST_PART;
    this.slowNanos = paceNanos / SLOW_PART;
    this.laneCountMax = Math.max(1, countMax / 2);
    this.small = new Lane(laneCountMax * CHARGE_BYTES_MIN / BLOCK_BYTES);
    this.large = new Lane(laneCountMax);
    this.hopelessNanos = bound.toNanos() / 2;
    this.nanoClock = nanoClock;
    this.lastSuccessNanos = nanoClock.getAsLong();
  }

  /** The bytes that may be in flight now. */
  synchronized long windowBytes() {
    long smallBytes = small.sent.isEmpty() ? 0 : small.windowBytes();
    return Math.min(ceiling, Math.max(smallBytes, large.windowBytes()));
  }

  @GuardedBy("this")
  private Lane laneOf(Put put) {
    return put.bytes() <= SMALL_BYTES_MAX ? small : large;
  }

  private static long charge(Put put) {
    return Math.max(CHARGE_BYTES_MIN, put.bytes());
  }

  void add(Put put) {
    synchronized (this) {
      laneOf(put).waiting.add(new Waiting(put, nanoClock.getAsLong()));
    }
    sendWhatMay();
  }

  /**
   * Records the completion of a put. If it failed because the store is unresponsive, queued puts
   * that have waited through the same outage fail with it.
   */
  void done(Put put, @Nullable ObjectStoreException failure) {
    List<Put> hopeless = List.of();
    synchronized (this) {
      Lane lane = laneOf(put);
      Long sentNanos = lane.sent.remove(put);
      if (sentNanos == null) {
        lane.waiting.removeIf(other -> other.put == put);
      } else {
        adapt(lane, put, sentNanos, failure == null);
        lane.sentBytes -= put.bytes();
        lane.chargedBytes -= charge(put);
        if (failure == null) {
          lastSuccessNanos = nanoClock.getAsLong();
        } else if (failure.kind() == Kind.UNREACHABLE || failure.kind() == Kind.OVERLOADED) {
          hopeless = takeHopeless();
        }
      }
    }
    if (failure != null) {
      hopeless.forEach(other -> other.giveUp(failure));
    }
    sendWhatMay();
  }

  @GuardedBy("this")
  private void adapt(Lane lane, Put put, long sentNanos, boolean success) {
    long now = nanoClock.getAsLong();
    long nanos = Math.max(1, now - sentNanos);
    if (nanos > slowNanos) {
      ceiling = Math.max(BLOCK_BYTES, Math.min(ceiling, lane.windowBytes()) / 2);
    } else if (success && nanos < fastNanos) {
      double carried = (double) put.bytes() * (double) fastNanos / (double) nanos;
      ceiling = (long) Math.min((double) (laneCountMax * BLOCK_BYTES), (double) ceiling + carried);
    }
    if (success) {
      boolean limited =
          !lane.waiting.isEmpty() && lane.chargedBytes + charge(put) > lane.windowBytes();
      lane.blocks.completed(sentNanos, now, limited);
    }
  }

  @GuardedBy("this")
  private List<Put> takeHopeless() {
    long now = nanoClock.getAsLong();
    if (now - lastSuccessNanos < hopelessNanos) {
      return List.of();
    }
    List<Put> hopeless = new ArrayList<>();
    for (Deque<Waiting> waiting : List.of(small.waiting, large.waiting)) {
      while (!waiting.isEmpty() && now - waiting.getFirst().sinceNanos >= hopelessNanos) {
        hopeless.add(waiting.removeFirst().put);
      }
    }
    return hopeless;
  }

  /**
   * Sends all puts that fit. A put that completes synchronously re-enters this method; the counter
   * turns that recursion into a loop.
   */
  private void sendWhatMay() {
    int seen = 1;
    if (senders.getAndIncrement() != 0) {
      return;
    }
    while (seen != 0) {
      for (Put put = next(); put != null; put = next()) {
        put.send();
      }
      seen = senders.addAndGet(-seen);
    }
  }

  private synchronized @Nullable Put next() {
    Put put = next(small);
    return put != null ? put : next(large);
  }

  @GuardedBy("this")
  private @Nullable Put next(Lane lane) {
    Waiting first = lane.waiting.peekFirst();
    if (first == null) {
      return null;
    }
    boolean fits =
        lane.sent.size() < laneCountMax
            && lane.sentBytes + first.put.bytes() <= ceiling
            && lane.chargedBytes + charge(first.put) <= lane.windowBytes();
    if (!fits && !lane.sent.isEmpty()) {
      return null;
    }
    lane.waiting.removeFirst();
    lane.sent.put(first.put, nanoClock.getAsLong());
    lane.sentBytes += first.put.bytes();
    lane.chargedBytes += charge(first.put);
    return first.put;
  }
}
