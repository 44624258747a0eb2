package io.curvefs.cache.memory;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A cache of blocks that approximates LRU by second-chance (CLOCK) eviction, and so needs no lock.
 * Thread-safe.
 *
 * <p>Invariant: only the thread that has taken an entry from the queue removes it from the map. An
 * evicted block enters the next segment first, so that lookups never miss it.
 */
final class LruBlockSegment {
  private final long bytesMax;

  /** Receives an evicted block and ownership of its reference. */
  private final BiConsumer<SliceBlockId, PagedBytes> onEvict;

  private final Map<SliceBlockId, CachedBlock> blocks = new ConcurrentHashMap<>();

  /** Oldest first. */
  private final Queue<CachedBlock> queue = new ConcurrentLinkedQueue<>();

  private final AtomicLong bytes = new AtomicLong();

  private static final class CachedBlock {
    final SliceBlockId id;
    final PagedBytes content;
    volatile boolean wasRead;

    CachedBlock(SliceBlockId id, PagedBytes content) {
      this.id = id;
      this.content = content;
    }
  }

  LruBlockSegment(long bytesMax, BiConsumer<SliceBlockId, PagedBytes> onEvict) {
    this.bytesMax = bytesMax;
    this.onEvict = onEvict;
  }

  /** Returns the content with a reference for the caller, or null. */
  @Nullable PagedBytes read(SliceBlockId id) {
    CachedBlock block = blocks.get(id);
    if (block == null || !block.content.tryRetain()) {
      return null;
    }
    block.wasRead = true;
    return block.content;
  }

  boolean contains(SliceBlockId id) {
    return blocks.containsKey(id);
  }

  int size() {
    return blocks.size();
  }

  /**
   * Adds a block and takes ownership of the caller's reference; returns false if the block is
   * already present.
   */
  boolean add(SliceBlockId id, PagedBytes content) {
    CachedBlock block = new CachedBlock(id, content);
    if (blocks.putIfAbsent(id, block) != null) {
      return false;
    }
    bytes.addAndGet(content.heldBytes());
    evictExcess(); // first, or the new block would lose to all that were read
    queue.add(block);
    evictExcess();
    return true;
  }

  private void evictExcess() {
    int spared = 0;
    CachedBlock oldest;
    while (bytes.get() > bytesMax && (oldest = queue.poll()) != null) {
      if (oldest.wasRead && spared++ < blocks.size()) {
        oldest.wasRead = false;
        queue.add(oldest);
      } else {
        evict(oldest, onEvict);
      }
    }
  }

  private void evict(CachedBlock block, BiConsumer<SliceBlockId, PagedBytes> to) {
    bytes.addAndGet(-block.content.heldBytes());
    to.accept(block.id, block.content);
    blocks.remove(block.id);
  }

  /** Evicts a block to {@code to}, unless it is absent or another thread is moving it. */
  void remove(SliceBlockId id, BiConsumer<SliceBlockId, PagedBytes> to) {
    CachedBlock block = blocks.get(id);
    if (block != null && queue.remove(block)) {
      evict(block, to);
    }
  }

  /** Evicts the oldest block to {@code to}; returns false if the cache is empty. */
  boolean evictOldest(BiConsumer<SliceBlockId, PagedBytes> to) {
    CachedBlock oldest = queue.poll();
    if (oldest != null) {
      evict(oldest, to);
    }
    return oldest != null;
  }
}
