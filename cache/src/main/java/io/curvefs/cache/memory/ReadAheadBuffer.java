package io.curvefs.cache.memory;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.runtime.concurrent.Stripes;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Blocks that sequential readers are reading or about to read. A block gets a reservation before it
 * is fetched and then stays until it has been read, so that streams never evict each other's
 * blocks; when the space is taken, further reservations are rejected instead. Thread-safe.
 */
final class ReadAheadBuffer {
  /** A block that no reader has renewed for this long may be displaced by a new reservation. */
  static final Duration ABANDONED = Duration.ofSeconds(10);

  /** A block that has been idle for this long is released even if space is available. */
  static final Duration EXPIRED = Duration.ofMinutes(1);

  private static final class BufferReservation {
    final int heldBytes;
    @Nullable PagedBytes content;
    long bytesRead;
    boolean wasStartRead;
    boolean wasEndRead;
    long usedNanos;

    BufferReservation(int heldBytes) {
      this.heldBytes = heldBytes;
    }
  }

  private final long bytesMax;
  private final LongSupplier nanoTime;

  /** Receives a released block and ownership of its reference. Called under its stripe's lock. */
  private final BiConsumer<SliceBlockId, PagedBytes> onRelease;

  /** Each stripe has its least recently used block first, and its lock guards its reservations. */
  private final Stripes<Map<SliceBlockId, BufferReservation>> stripes =
      new Stripes<>(() -> new LinkedHashMap<>(16, 0.75f, true));

  /** The sum over all stripes; never above {@link #bytesMax}. */
  private final AtomicLong reservedBytes = new AtomicLong();

  private final AtomicInteger filled = new AtomicInteger();

  /**
   * No block has been idle since before this time. Saves a full buffer from visiting all stripes.
   */
  private volatile long oldestUseNanos;

  ReadAheadBuffer(
      long bytesMax, LongSupplier nanoTime, BiConsumer<SliceBlockId, PagedBytes> onRelease) {
    this.bytesMax = bytesMax;
    this.nanoTime = nanoTime;
    this.onRelease = onRelease;
    this.oldestUseNanos = nanoTime.getAsLong();
  }

  long bytesMax() {
    return bytesMax;
  }

  /** Returns whether the block has a reservation now. */
  boolean reserve(SliceBlockId id) {
    while (!reserveIfFree(id)) {
      if (!releaseOldest(ABANDONED)) {
        return false;
      }
    }
    return true;
  }

  private boolean reserveIfFree(SliceBlockId id) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      if (use(blocks, id) != null) {
        return true;
      }
      int bytes = PagePool.pagesFor(id.length()) * PagePool.PAGE_BYTES;
      long limit = bytesMax - bytes;
      if (reservedBytes.getAndUpdate(before -> before > limit ? before : before + bytes) > limit) {
        return false;
      }
      BufferReservation entry = new BufferReservation(bytes);
      entry.usedNanos = nanoTime.getAsLong();
      blocks.put(id, entry);
      return true;
    }
  }

  @CanIgnoreReturnValue
  private @Nullable BufferReservation use(
      Map<SliceBlockId, BufferReservation> blocks, SliceBlockId id) {
    BufferReservation entry = blocks.get(id);
    if (entry != null) {
      entry.usedNanos = nanoTime.getAsLong();
    }
    return entry;
  }

  void renew(Collection<SliceBlockId> ids) {
    for (SliceBlockId id : ids) {
      Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
      synchronized (blocks) {
        use(blocks, id);
      }
    }
  }

  boolean isReserved(SliceBlockId id) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      return blocks.containsKey(id);
    }
  }

  /** Stores a block and retains it, if it has a reservation that is not yet filled. */
  boolean fill(SliceBlockId id, PagedBytes content) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      BufferReservation entry = use(blocks, id);
      if (entry == null || entry.content != null) {
        return false;
      }
      entry.content = content.retain();
      filled.incrementAndGet();
      return true;
    }
  }

  boolean contains(SliceBlockId id) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      BufferReservation entry = use(blocks, id);
      return entry != null && entry.content != null;
    }
  }

  /** Returns the content with a reference for the caller, or null. */
  @Nullable PagedBytes find(SliceBlockId id) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      BufferReservation entry = use(blocks, id);
      return entry == null || entry.content == null ? null : entry.content.retain();
    }
  }

  /**
   * Counts bytes as read, and releases the block once all have been read. The count alone would
   * release it early when the kernel has reclaimed pages and reads them again, and the stream would
   * then download the whole block a second time.
   */
  void recordConsumed(SliceBlockId id, int offset, int bytes) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      BufferReservation entry = use(blocks, id);
      if (entry != null) {
        entry.bytesRead += bytes;
        entry.wasStartRead |= offset == 0;
        entry.wasEndRead |= offset + bytes == id.length();
        if (entry.bytesRead >= id.length() && entry.wasStartRead && entry.wasEndRead) {
          release(id);
        }
      }
    }
  }

  void release(SliceBlockId id) {
    Map<SliceBlockId, BufferReservation> blocks = stripes.of(id);
    synchronized (blocks) {
      BufferReservation entry = blocks.remove(id);
      if (entry != null) {
        reservedBytes.addAndGet(-entry.heldBytes);
        if (entry.content != null) {
          filled.decrementAndGet();
          onRelease.accept(id, entry.content);
        }
      }
    }
  }

  /**
   * Releases the least recently used block if it has been idle for this long, and returns whether
   * there was one. A block that is used during the search may be released too.
   */
  boolean releaseOldest(Duration idle) {
    long start = nanoTime.getAsLong();
    if (!idle.isZero() && start - oldestUseNanos < idle.toNanos()) {
      return false;
    }
    SliceBlockId oldest = null;
    long idleNanos = 0;
    for (Map<SliceBlockId, BufferReservation> blocks : stripes) {
      synchronized (blocks) {
        if (!blocks.isEmpty()) {
          Map.Entry<SliceBlockId, BufferReservation> first = blocks.entrySet().iterator().next();
          long age = Math.max(0, start - first.getValue().usedNanos);
          if (age >= idleNanos) {
            oldest = first.getKey();
            idleNanos = age;
          }
        }
      }
    }
    oldestUseNanos = start - idleNanos;
    if (oldest == null || idleNanos < idle.toNanos()) {
      return false;
    }
    release(oldest);
    return true;
  }

  /** Returns the number of filled reservations. */
  int size() {
    return filled.get();
  }
}
