package io.curvefs.cache.disk;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.DiskCacheEntryId;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * The reads that a {@link DiskCacheIndex} has yet to apply, in their order. Any thread may add
 * without a lock; one thread at a time may drain.
 *
 * <p>All readers share it, because a queue per thread would lose that order.
 */
final class AccessBuffer {
  /** A drain is requested for every this many accesses. */
  static final int BATCH = 1024;

  /** Further accesses are dropped, which only makes the eviction order less exact. */
  static final int CAPACITY = 64 * BATCH;

  enum Outcome {
    HIT,
    /** A hit that verified the whole of a plain file. */
    PLAIN_HIT,
    /** This directory has no such file. */
    ABSENT,
    /** No directory has the block. */
    MISS
  }

  record Access(DiskCacheEntryId id, Outcome outcome, int minute) {}

  private final Queue<Access> accesses = new ConcurrentLinkedQueue<>();

  /** Never less than the length of the queue. */
  private final AtomicInteger size = new AtomicInteger();

  private final Runnable requestDrain;

  AccessBuffer(Runnable requestDrain) {
    this.requestDrain = requestDrain;
  }

  /** Returns false if the buffer is full. */
  @CanIgnoreReturnValue
  boolean add(DiskCacheEntryId id, Outcome outcome, int minute) {
    if (size.get() >= CAPACITY) {
      return false;
    }
    int count = size.incrementAndGet();
    accesses.add(new Access(id, outcome, minute));
    if (count % BATCH == 0) {
      requestDrain.run();
    }
    return true;
  }

  /** Passes on at least the accesses that were added before this call. */
  void drainTo(Consumer<Access> consumer) {
    int drained = 0;
    try {
      for (int count = size.get(); drained < count && !accesses.isEmpty(); ) {
        drained++;
        consumer.accept(accesses.remove());
      }
    } finally {
      size.addAndGet(-drained);
    }
  }
}
