package io.curvefs.cache.tier;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.runtime.flow.AdaptiveConcurrencyLimit;
import java.io.InterruptedIOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Admits background loads (read-ahead and warmup) in FIFO order. The number in flight tracks the
 * bandwidth-delay product ({@link AdaptiveConcurrencyLimit}). Foreground loads bypass the
 * scheduler. Thread-safe.
 *
 * <p>The wait for {@code download_limit} counts as transfer time, or the read-ahead window would
 * grow without gain.
 */
final class BackgroundFetchScheduler {
  /** A small block counts as this much: its cost is the request, not the transfer. */
  private static final int WEIGHT_MIN = 256 << 10;

  private final int countMax;

  @GuardedBy("this")
  private final AdaptiveConcurrencyLimit concurrencyLimit;

  @GuardedBy("this")
  private final Deque<QueuedLoad> waiting = new ArrayDeque<>();

  @GuardedBy("this")
  private long bytesInFlight;

  @GuardedBy("this")
  private int count;

  /** How many admitted loads each block has; a prefetch and a warmup may want the same one. */
  @GuardedBy("this")
  private final Map<SliceBlockId, Integer> running = new HashMap<>();

  /** The part of {@link #bytesInFlight} that other hosts are downloading. */
  private final AtomicLong suspendedBytes = new AtomicLong();

  private volatile long windowBytes;

  private record QueuedLoad(SliceBlockId id, BooleanSupplier start) {}

  /**
   * @param countMax maximum number of loads in flight, regardless of link capacity
   */
  BackgroundFetchScheduler(int countMax) {
    this.countMax = countMax;
    this.concurrencyLimit =
        new AdaptiveConcurrencyLimit(Math.max(countMax, AdaptiveConcurrencyLimit.INITIAL));
    this.windowBytes = (long) concurrencyLimit.limit() * SliceBlockId.BYTES_MAX;
  }

  /** The bytes that may be in flight now. */
  long windowBytes() {
    return windowBytes;
  }

  /**
   * Queues a load.
   *
   * @param start starts the load without blocking and returns whether it did; if so, {@link #done}
   *     must be called later
   */
  void submit(SliceBlockId id, BooleanSupplier start) {
    synchronized (this) {
      waiting.add(new QueuedLoad(id, start));
    }
    dispatch();
  }

  /** Waits until the calling thread may load a block. The caller must then call {@link #done}. */
  void await(SliceBlockId id) throws InterruptedIOException {
    CompletableFuture<Boolean> admitted = new CompletableFuture<>();
    submit(id, () -> admitted.complete(true));
    try {
      admitted.get();
    } catch (InterruptedException | ExecutionException e) {
      if (!admitted.complete(false)) {
        done(id);
      }
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while waiting to load a block");
    }
  }

  void done(SliceBlockId id) {
    releaseSlot(id);
    dispatch();
  }

  /**
   * The block's load waits for another host, so other loads may use its share of the link.
   *
   * @return the bytes to pass to {@link #resume}; 0 for a load that was not admitted here
   */
  int suspend(SliceBlockId id) {
    int bytes;
    synchronized (this) {
      bytes = running.containsKey(id) ? weight(id) : 0;
    }
    suspendedBytes.addAndGet(bytes);
    dispatch();
    return bytes;
  }

  /** Does not wait for admission, because a reader may have joined the load. */
  void resume(int bytes) {
    suspendedBytes.addAndGet(-bytes);
  }

  long suspendedBytes() {
    return suspendedBytes.get();
  }

  /**
   * Records the object store's latency for a block. Small blocks are ignored, because they are not
   * comparable.
   */
  void recordLatency(SliceBlockId id, long beganNanos, long endedNanos) {
    if (id.length() > SliceBlockId.BYTES_MAX / 2) {
      synchronized (this) {
        concurrencyLimit.completed(beganNanos, endedNanos, !waiting.isEmpty());
        windowBytes = (long) concurrencyLimit.limit() * SliceBlockId.BYTES_MAX;
      }
    }
  }

  private void dispatch() {
    for (QueuedLoad next = admit(); next != null; next = admit()) {
      if (!next.start.getAsBoolean()) {
        releaseSlot(next.id);
      }
    }
  }

  private synchronized @Nullable QueuedLoad admit() {
    QueuedLoad first = waiting.peekFirst();
    long downloading = bytesInFlight - suspendedBytes.get();
    if (first == null || count >= countMax || downloading + weight(first.id) > windowBytes) {
      return null;
    }
    count++;
    running.merge(first.id, 1, Integer::sum);
    bytesInFlight += weight(first.id);
    return waiting.removeFirst();
  }

  private synchronized void releaseSlot(SliceBlockId id) {
    count--;
    running.computeIfPresent(id, (same, loads) -> loads == 1 ? null : loads - 1);
    bytesInFlight -= weight(id);
  }

  private static int weight(SliceBlockId id) {
    return Math.max(WEIGHT_MIN, id.length());
  }
}
