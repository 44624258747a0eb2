package io.curvefs.cache.memcached;

import static io.curvefs.cache.memcached.MemcachedServerCapacity.number;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * The memory of an extstore server at one moment. memcached hands out memory in pages of 1 MiB from
 * a global pool to slab classes, each of which holds items of one size. Pure.
 *
 * @param classes those that have pages, smallest first
 * @param poolPages pages that no class has yet
 * @param flushed values written to the SSD since the server started
 */
record MemcachedSlabUsage(List<SlabClass> classes, long poolPages, long flushed) {
  private static final long PAGE_BYTES = 1 << 20;

  /** Smaller items are never flushed; the index entries of flushed values are among them. */
  private static final int FLUSHED_BYTES_MIN = 512;

  /** Each class has chunks this much larger than the one before, by default. */
  private static final double GROWTH = 1.25;

  record SlabClass(long chunkBytes, long used, long free) {}

  /**
   * @param stats the response to {@code stats}
   * @param slabs the response to {@code stats slabs}
   * @throws NumberFormatException if a statistic is missing or malformed
   */
  static MemcachedSlabUsage of(Map<String, String> stats, Map<String, String> slabs) {
    List<SlabClass> classes = new ArrayList<>();
    for (String name : slabs.keySet()) {
      if (name.endsWith(":chunk_size")) {
        String id = name.substring(0, name.indexOf(':'));
        classes.add(
            new SlabClass(
                number(slabs, name),
                number(slabs, id + ":used_chunks"),
                number(slabs, id + ":free_chunks")));
      }
    }
    classes.sort(Comparator.comparingLong(SlabClass::chunkBytes));
    return new MemcachedSlabUsage(
        classes, number(stats, "slab_global_page_pool"), number(stats, "extstore_objects_written"));
  }

  /** How many bytes the server can accept in items of this size without evicting anything. */
  long room(MemcachedServerCapacity capacity, int itemBytes) {
    return capacity.flushesAtOnce() ? bufferRoom(capacity) : freeRoom(capacity, itemBytes);
  }

  /** Unflushed values may fill half of what the index leaves; the rest absorbs other writers. */
  private long bufferRoom(MemcachedServerCapacity capacity) {
    long index = 0;
    long unflushed = 0;
    for (SlabClass slab : classes) {
      if (slab.chunkBytes < FLUSHED_BYTES_MIN) {
        index += slab.used * slab.chunkBytes;
      } else {
        unflushed += slab.used * slab.chunkBytes;
      }
    }
    return (capacity.memoryBytes() - index) / 2 - unflushed;
  }

  /**
   * By default a server flushes only once its pool is down to 1% of its memory, and then only until
   * a few chunks of the class are free.
   */
  private long freeRoom(MemcachedServerCapacity capacity, int itemBytes) {
    long reserved = Math.max(2, capacity.memoryBytes() / PAGE_BYTES / 100);
    long pool = Math.max(0, poolPages - reserved) * PAGE_BYTES;
    long chunkBytes = Math.min(itemBytes, MemcachedPartLayout.BYTES); // larger items are chained
    for (SlabClass slab : classes) {
      boolean fits = slab.chunkBytes >= chunkBytes && slab.chunkBytes <= chunkBytes * GROWTH;
      if (fits && slab.used > 0 && slab.chunkBytes >= FLUSHED_BYTES_MIN) {
        return pool + slab.free * itemBytes;
      }
    }
    return Math.max(pool, itemBytes); // no flush can make room in this class
  }
}
