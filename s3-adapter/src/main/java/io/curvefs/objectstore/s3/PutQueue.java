package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.runtime.flow.AdaptiveConcurrencyLimit;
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
 *
 * <p>The window does not grow with the write buffer: more puts would slow {@code close}, and would
 * time each other out on a slow link.
 */
final class PutQueue {
  /** The unit of the windows. */
  private static final long BLOCK_BYTES = 4L << 20;

  private static final long SMALL_BYTES_MAX = 1L << 20;

  /** The minimum that a put is charged against its window, to account for per-request overhead. */
  private static final long CHARGE_BYTES_MIN = BLOCK_BYTES / 8;

  /** A put that takes less than its timeout divided by this raises the ceiling. */
  private static final int FAST_DIVISOR = 12;

  /** A put that takes more than its timeout divided by this lowers the ceiling. */
  private static final int SLOW_DIVISOR = 6;

  /**
   * Caps the timeout used for those thresholds. A longer timeout is meant for outages and does not
   * make a slow put acceptable.
   */
  private static final Duration PACING_TIMEOUT_MAX = Duration.ofSeconds(60);

  private final int laneCountMax;
  private final long fastNanos;
  private final long slowNanos;
  private final long failFastNanos;
  private final LongSupplier nanoClock;

  @GuardedBy("this")
  private final SizeClassLane small;

  @GuardedBy("this")
  private final SizeClassLane large;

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

  private record QueuedPut(PutTask put, long sinceNanos) {}

  /** Puts of one size class; guarded by the queue. */
  private static final class SizeClassLane {
    final AdaptiveConcurrencyLimit blocks;
    final Deque<QueuedPut> waiting = new ArrayDeque<>();

    /** The puts in flight, with the time at which each was sent. */
    final Map<PutTask, Long> sent = new HashMap<>();

    long sentBytes;
    long chargedBytes;

    /** When the latest put that turned out fast was sent; null if there is none. */
    @Nullable Long fastSentNanos;

    SizeClassLane(long blocksMax) {
      blocks = new AdaptiveConcurrencyLimit((int) Math.max(1, blocksMax));
    }

    long windowBytes() {
      return blocks.limit() * BLOCK_BYTES;
    }
  }

  /** A queued upload, compared by identity. */
  interface PutTask {
    long bytes();

    /** Starts the upload. Must not block. */
    void send();

    /** Fails the upload without sending it, because it would fail as other puts did. */
    void abort(ObjectStoreException failure);
  }

  /**
   * Creates a queue.
   *
   * @param countMax the maximum number of puts in flight, half of them in each lane
   * @param timeout the timeout of one put, counted from when it is sent
   */
  PutQueue(int countMax, Duration timeout, LongSupplier nanoClock) {
    long paceNanos = Math.min(timeout.toNanos(), PACING_TIMEOUT_MAX.toNanos());
    this.fastNanos = paceNanos / FAST_DIVISOR;
    this.slowNanos = paceNanos / SLOW_DIVISOR;
    this.laneCountMax = Math.max(1, countMax / 2);
    this.small = new SizeClassLane(laneCountMax * CHARGE_BYTES_MIN / BLOCK_BYTES);
    this.large = new SizeClassLane(laneCountMax);
    this.failFastNanos = timeout.toNanos() / 2;
    this.nanoClock = nanoClock;
    this.lastSuccessNanos = nanoClock.getAsLong();
  }

  /** The bytes that may be in flight now. */
  synchronized long windowBytes() {
    long smallBytes = small.sent.isEmpty() ? 0 : small.windowBytes();
    return Math.min(ceiling, Math.max(smallBytes, large.windowBytes()));
  }

  @GuardedBy("this")
  private SizeClassLane laneOf(PutTask put) {
    return put.bytes() <= SMALL_BYTES_MAX ? small : large;
  }

  private static long charge(PutTask put) {
    return Math.max(CHARGE_BYTES_MIN, put.bytes());
  }

  void add(PutTask put) {
    synchronized (this) {
      laneOf(put).waiting.add(new QueuedPut(put, nanoClock.getAsLong()));
    }
    dispatch();
  }

  /**
   * Records the completion of a put. If it failed because the store is unresponsive, queued puts
   * that have waited through the same outage fail with it.
   */
  void done(PutTask put, @Nullable ObjectStoreException failure) {
    List<PutTask> expired = List.of();
    synchronized (this) {
      SizeClassLane lane = laneOf(put);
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
          expired = removeExpired();
        }
      }
    }
    if (failure != null) {
      expired.forEach(other -> other.abort(failure));
    }
    dispatch();
  }

  @GuardedBy("this")
  private void adapt(SizeClassLane lane, PutTask put, long sentNanos, boolean success) {
    long now = nanoClock.getAsLong();
    long nanos = Math.max(1, now - sentNanos);
    // If a later put was fast, this one is a straggler and says nothing about the link.
    boolean isOvertaken = lane.fastSentNanos != null && lane.fastSentNanos - sentNanos > 0;
    if (nanos > slowNanos && !isOvertaken) {
      ceiling = Math.max(BLOCK_BYTES, Math.min(ceiling, lane.windowBytes()) / 2);
    } else if (success && nanos < fastNanos) {
      lane.fastSentNanos = sentNanos;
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
  private List<PutTask> removeExpired() {
    long now = nanoClock.getAsLong();
    if (now - lastSuccessNanos < failFastNanos) {
      return List.of();
    }
    List<PutTask> expired = new ArrayList<>();
    for (Deque<QueuedPut> waiting : List.of(small.waiting, large.waiting)) {
      while (!waiting.isEmpty() && now - waiting.getFirst().sinceNanos >= failFastNanos) {
        expired.add(waiting.removeFirst().put);
      }
    }
    return expired;
  }

  /**
   * Sends all puts that fit. A put that completes synchronously re-enters this method; the counter
   * turns that recursion into a loop.
   */
  private void dispatch() {
    int seen = 1;
    if (senders.getAndIncrement() != 0) {
      return;
    }
    while (seen != 0) {
      for (PutTask put = next(); put != null; put = next()) {
        put.send();
      }
      seen = senders.addAndGet(-seen);
    }
  }

  private synchronized @Nullable PutTask next() {
    PutTask put = next(small);
    return put != null ? put : next(large);
  }

  @GuardedBy("this")
  private @Nullable PutTask next(SizeClassLane lane) {
    QueuedPut first = lane.waiting.peekFirst();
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
