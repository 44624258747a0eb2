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
 * <p>Small and large blocks have separate windows, because their latencies are not comparable. Nor
 * are those of hits and downloads, and a load is admitted before its source is known. A run of hits
 * therefore widens a window, and the next download returns it to the object store's.
 *
 * <p>The wait for {@code download_limit} counts as transfer time, or the read-ahead window would
 * grow without gain.
 */
final class BackgroundFetchScheduler {
  /** At most this many small blocks count as one block of the largest size. */
  private static final int SMALL_PER_BLOCK_MAX = 16;

  /** All loads in a widened window may miss, so it is at most this multiple of the store's. */
  private static final int WIDENING_MAX = 8;

  private final int countMax;

  /**
   * A small block counts as at least this much, because it costs a request's CPU time. It counts as
   * more on a host with few cores. There a wide window would only queue for the CPU, in front of
   * the reads that programs are waiting for.
   */
  private final int weightMin;

  private final SizeClassWindow small;
  private final SizeClassWindow large;

  @GuardedBy("this")
  private final Deque<QueuedLoad> waiting = new ArrayDeque<>();

  @GuardedBy("this")
  private int count;

  /** How many admitted loads each block has; a prefetch and a warmup may want the same one. */
  @GuardedBy("this")
  private final Map<SliceBlockId, Integer> running = new HashMap<>();

  private record QueuedLoad(SliceBlockId id, BooleanSupplier start) {}

  /** A limit in blocks of the largest size. Guarded by the scheduler. */
  private final class SampledLimit {
    final AdaptiveConcurrencyLimit blocks;
    int unsampledBytes;

    SampledLimit(int blocksMax) {
      blocks = new AdaptiveConcurrencyLimit(Math.max(blocksMax, AdaptiveConcurrencyLimit.INITIAL));
    }

    /** Small loads give one sample for each block's worth, so that the limit grows no faster. */
    void completed(SliceBlockId id, long beganNanos, long endedNanos, boolean limited) {
      if (!isLarge(id.length()) && !limited && blocks.limit() <= AdaptiveConcurrencyLimit.INITIAL) {
        return; // a quick small load on an idle link says nothing about its bandwidth
      }
      unsampledBytes += weight(id);
      if (isLarge(id.length()) || unsampledBytes >= SliceBlockId.BYTES_MAX) {
        unsampledBytes = 0;
        blocks.completed(beganNanos, endedNanos, limited);
      }
    }

    long bytes() {
      return (long) blocks.limit() * SliceBlockId.BYTES_MAX;
    }
  }

  /** Changed under the scheduler's lock, except for {@link #suspendedBytes}. */
  private final class SizeClassWindow {
    final SampledLimit downloads;
    final SampledLimit hits;

    /** The part of {@link #bytesInFlight} that other hosts are downloading. */
    final AtomicLong suspendedBytes = new AtomicLong();

    long bytesInFlight;

    /** The bytes by which the hits since the last download may widen the window. */
    long hitBytes;

    volatile long bytes;

    SizeClassWindow(int blocksMax) {
      downloads = new SampledLimit(blocksMax);
      hits = new SampledLimit(blocksMax);
      resize();
    }

    void resize() {
      long least = downloads.bytes();
      long most = Math.min(hits.bytes(), WIDENING_MAX * least);
      bytes = Math.max(least, Math.min(most, least + hitBytes));
    }
  }

  /**
   * @param countMax maximum number of loads in flight, regardless of link capacity
   */
  BackgroundFetchScheduler(int countMax, int cores) {
    int smallPerBlock = Math.max(2, Math.min(SMALL_PER_BLOCK_MAX, cores));
    this.countMax = countMax;
    this.weightMin = SliceBlockId.BYTES_MAX / smallPerBlock;
    this.small = new SizeClassWindow(countMax / smallPerBlock);
    this.large = new SizeClassWindow(countMax);
  }

  /** The bytes of large blocks that may be in flight now, here and on other hosts. */
  long windowBytes() {
    return large.bytes + large.suspendedBytes.get();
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
    windowOf(bytes).suspendedBytes.addAndGet(bytes);
    dispatch();
    return bytes;
  }

  /** Does not wait for admission, because a reader may have joined the load. */
  void resume(int bytes) {
    windowOf(bytes).suspendedBytes.addAndGet(-bytes);
  }

  /** No cache has the block, so the following ones may have to be downloaded too. */
  synchronized void recordMiss(SliceBlockId id) {
    SizeClassWindow window = windowOf(id.length());
    window.hitBytes = 0;
    window.resize();
  }

  /** Records the object store's latency for a block. */
  synchronized void recordDownload(SliceBlockId id, long beganNanos, long endedNanos) {
    SizeClassWindow window = windowOf(id.length());
    window.downloads.completed(id, beganNanos, endedNanos, isLimiting(window));
    window.resize();
  }

  /**
   * Records a cache's latency for a block.
   *
   * @param usefulBytesMax what that cache can deliver at once
   */
  synchronized void recordHit(
      SliceBlockId id, long beganNanos, long endedNanos, long usefulBytesMax) {
    SizeClassWindow window = windowOf(id.length());
    window.hits.completed(id, beganNanos, endedNanos, isLimiting(window));
    if (window.downloads.bytes() + window.hitBytes < usefulBytesMax) {
      window.hitBytes += weight(id);
    }
    window.resize();
  }

  @GuardedBy("this")
  private boolean isLimiting(SizeClassWindow window) {
    return !waiting.isEmpty() && windowOf(waiting.getFirst().id.length()) == window;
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
    if (first == null || count >= countMax) {
      return null;
    }
    SizeClassWindow window = windowOf(first.id.length());
    if (window.bytesInFlight - window.suspendedBytes.get() + weight(first.id) > window.bytes) {
      return null;
    }
    count++;
    running.merge(first.id, 1, Integer::sum);
    window.bytesInFlight += weight(first.id);
    return waiting.removeFirst();
  }

  private synchronized void releaseSlot(SliceBlockId id) {
    count--;
    running.computeIfPresent(id, (same, loads) -> loads == 1 ? null : loads - 1);
    windowOf(id.length()).bytesInFlight -= weight(id);
  }

  private SizeClassWindow windowOf(int blockBytes) {
    return isLarge(blockBytes) ? large : small;
  }

  private static boolean isLarge(int blockBytes) {
    return blockBytes > SliceBlockId.BYTES_MAX / 2;
  }

  private int weight(SliceBlockId id) {
    return Math.max(weightMin, id.length());
  }
}
