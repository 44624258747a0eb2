package io.curvefs.cache.memory;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * An LRU cache of blocks. Thread-safe. The lock is held while an evicted block moves to the next
 * segment, so that lookups never miss it. Lock order: this, then any lock that the next segment
 * takes.
 */
final class LruBlockSegment {
  private final long bytesMax;

  /** Receives an evicted block and ownership of its reference. */
  private final BiConsumer<SliceBlockId, PagedBytes> onEvict;

  @GuardedBy("this")
  private final LinkedHashMap<SliceBlockId, PagedBytes> blocks =
      new LinkedHashMap<>(16, 0.75f, true);

  @GuardedBy("this")
  private long bytes;

  LruBlockSegment(long bytesMax, BiConsumer<SliceBlockId, PagedBytes> onEvict) {
    this.bytesMax = bytesMax;
    this.onEvict = onEvict;
  }

  /** Returns the content with a reference for the caller, or null. */
  synchronized @Nullable PagedBytes read(SliceBlockId id) {
    PagedBytes content = blocks.get(id);
    return content == null ? null : content.retain();
  }

  synchronized boolean contains(SliceBlockId id) {
    return blocks.containsKey(id);
  }

  synchronized int size() {
    return blocks.size();
  }

  /**
   * Adds a block and takes ownership of the caller's reference; returns false if the block is
   * already present.
   */
  synchronized boolean add(SliceBlockId id, PagedBytes content) {
    if (blocks.putIfAbsent(id, content) != null) {
      return false;
    }
    bytes += content.heldBytes();
    while (bytes > bytesMax) {
      evictOldest(onEvict);
    }
    return true;
  }

  /** Removes a block and returns its content with this cache's reference, or null if absent. */
  synchronized @Nullable PagedBytes remove(SliceBlockId id) {
    PagedBytes content = blocks.remove(id);
    if (content != null) {
      bytes -= content.heldBytes();
    }
    return content;
  }

  /** Evicts the least recently used block to {@code to}; returns false if the cache is empty. */
  synchronized boolean evictOldest(BiConsumer<SliceBlockId, PagedBytes> to) {
    if (blocks.isEmpty()) {
      return false;
    }
    SliceBlockId oldest = blocks.keySet().iterator().next();
    to.accept(oldest, Objects.requireNonNull(remove(oldest)));
    return true;
  }
}
