package io.curvefs.cache.memory;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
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
    int bytesRead;
    long usedNanos;

    BufferReservation(int heldBytes) {
      this.heldBytes = heldBytes;
    }
  }

  private final long bytesMax;
  private final LongSupplier nanoTime;

  /** Receives a released block and ownership of its reference. Called under this lock. */
  private final BiConsumer<SliceBlockId, PagedBytes> onRelease;

  /** Least recently used first. */
  @GuardedBy("this")
  private final LinkedHashMap<SliceBlockId, BufferReservation> blocks =
      new LinkedHashMap<>(16, 0.75f, true);

  @GuardedBy("this")
  private long reservedBytes;

  @GuardedBy("this")
  private int filled;

  ReadAheadBuffer(
      long bytesMax, LongSupplier nanoTime, BiConsumer<SliceBlockId, PagedBytes> onRelease) {
    this.bytesMax = bytesMax;
    this.nanoTime = nanoTime;
    this.onRelease = onRelease;
  }

  long bytesMax() {
    return bytesMax;
  }

  /** Returns whether the block has a reservation now. */
  synchronized boolean reserve(SliceBlockId id) {
    if (use(id) != null) {
      return true;
    }
    BufferReservation entry =
        new BufferReservation(PagePool.pagesFor(id.length()) * PagePool.PAGE_BYTES);
    while (reservedBytes + entry.heldBytes > bytesMax) {
      if (!releaseOldest(ABANDONED)) {
        return false;
      }
    }
    entry.usedNanos = nanoTime.getAsLong();
    blocks.put(id, entry);
    reservedBytes += entry.heldBytes;
    return true;
  }

  @GuardedBy("this")
  @CanIgnoreReturnValue
  private @Nullable BufferReservation use(SliceBlockId id) {
    BufferReservation entry = blocks.get(id);
    if (entry != null) {
      entry.usedNanos = nanoTime.getAsLong();
    }
    return entry;
  }

  synchronized void renew(Collection<SliceBlockId> ids) {
    for (SliceBlockId id : ids) {
      use(id);
    }
  }

  synchronized boolean isReserved(SliceBlockId id) {
    return blocks.containsKey(id);
  }

  /** Stores a block and retains it, if it has a reservation that is not yet filled. */
  synchronized boolean fill(SliceBlockId id, PagedBytes content) {
    BufferReservation entry = use(id);
    if (entry == null || entry.content != null) {
      return false;
    }
    entry.content = content.retain();
    filled++;
    return true;
  }

  synchronized boolean contains(SliceBlockId id) {
    BufferReservation entry = use(id);
    return entry != null && entry.content != null;
  }

  /** Returns the content with a reference for the caller, or null. */
  synchronized @Nullable PagedBytes find(SliceBlockId id) {
    BufferReservation entry = use(id);
    return entry == null || entry.content == null ? null : entry.content.retain();
  }

  /** Counts bytes as read, and releases the block once all have been read. */
  synchronized void recordConsumed(SliceBlockId id, int bytes) {
    BufferReservation entry = use(id);
    if (entry != null) {
      entry.bytesRead += bytes;
      if (entry.bytesRead >= id.length()) {
        release(id);
      }
    }
  }

  synchronized void release(SliceBlockId id) {
    BufferReservation entry = blocks.remove(id);
    if (entry != null) {
      reservedBytes -= entry.heldBytes;
      if (entry.content != null) {
        filled--;
        onRelease.accept(id, entry.content);
      }
    }
  }

  /** Releases the least recently used block if it has been idle for this long. */
  synchronized boolean releaseOldest(Duration idle) {
    if (blocks.isEmpty()) {
      return false;
    }
    Map.Entry<SliceBlockId, BufferReservation> oldest = blocks.entrySet().iterator().next();
    if (nanoTime.getAsLong() - oldest.getValue().usedNanos < idle.toNanos()) {
      return false;
    }
    release(oldest.getKey());
    return true;
  }

  /** Returns the number of filled reservations. */
  synchronized int size() {
    return filled;
  }
}
