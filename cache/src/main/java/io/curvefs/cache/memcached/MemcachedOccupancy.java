package io.curvefs.cache.memcached;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What fills a server at one moment, and what it would evict. Pure.
 *
 * @param classes all slab classes, smallest first
 * @param freeBytes unused memory, or unused SSD if it has one
 * @param marginBytes with less free space it counts as full, because other hosts store too
 * @param ssdEvictions SSD pages evicted since the server started
 */
record MemcachedOccupancy(
    List<SizeClass> classes, boolean hasSsd, long freeBytes, long marginBytes, long ssdEvictions) {
  static final int PAGE_BYTES = 1 << 20;

  /** The idle time of a class that has much unused memory. */
  private static final long UNUSED = Integer.MAX_VALUE;

  private static final int ITEM_HEADER_BYTES = 48;
  private static final int CLASSES_MAX = 63;

  /** Chunks up to this size hold the records of {@link MemcachedAdmission}, and leases. */
  private static final int RECORD_BYTES_MAX = 120;

  private static final int CONTENT_BYTES_MIN = 512;

  /**
   * A slab class, which has its own pages and its own LRU list.
   *
   * @param idleSeconds of its least recently used item
   */
  record SizeClass(
      int id, int chunkBytes, long pages, long freeChunks, long items, long idleSeconds) {
    int chunksPerPage() {
      return PAGE_BYTES / chunkBytes;
    }

    /** Whether it holds the headers of values that are on the SSD or in the largest class. */
    boolean holdsHeaders() {
      return chunkBytes > RECORD_BYTES_MAX && chunkBytes < CONTENT_BYTES_MIN;
    }
  }

  /**
   * @param stats the responses to {@code stats}, {@code stats slabs} and {@code stats items}
   * @throws NumberFormatException if a statistic is malformed
   */
  static MemcachedOccupancy of(Map<String, String> settings, Map<String, String> stats) {
    long memory = number(stats, "limit_maxbytes");
    long margin = Math.max(4L * PAGE_BYTES, memory / 32);
    long ssd = number(stats, "extstore_limit_maxbytes");
    List<SizeClass> classes = new ArrayList<>();
    for (int chunkBytes : chunkSizes(settings)) {
      if (chunkBytes < 1 || chunkBytes > PAGE_BYTES) {
        throw new NumberFormatException("its settings give chunks of " + chunkBytes + " bytes");
      }
      int id = classes.size() + 1;
      long free = number(stats, id + ":free_chunks");
      long idle = ssd == 0 && free * chunkBytes >= margin ? UNUSED : age(stats, id);
      classes.add(
          new SizeClass(
              id,
              chunkBytes,
              number(stats, id + ":total_pages"),
              free,
              number(stats, "items:" + id + ":number"),
              idle));
    }
    if (ssd == 0) {
      long unallocated = Math.max(0, memory - number(stats, "total_malloced"));
      long pool = number(stats, "slab_global_page_pool") * PAGE_BYTES;
      return new MemcachedOccupancy(classes, false, unallocated + pool, margin, 0);
    }
    long freePages = number(stats, "extstore_pages_free");
    long page = ssd / Math.max(1, freePages + number(stats, "extstore_pages_used"));
    return new MemcachedOccupancy(
        classes,
        true,
        freePages * page,
        Math.max(2 * page, ssd / 100),
        number(stats, "extstore_page_evictions"));
  }

  /** As memcached's {@code slabs_init}. The statistics omit classes that have no page yet. */
  private static List<Integer> chunkSizes(Map<String, String> settings) {
    double factor = Double.parseDouble(settings.getOrDefault("growth_factor", "1.25"));
    int largest = Integer.parseInt(settings.getOrDefault("slab_chunk_max", "524288"));
    int size = ITEM_HEADER_BYTES + Integer.parseInt(settings.getOrDefault("chunk_size", "48"));
    List<Integer> sizes = new ArrayList<>();
    while (sizes.size() < CLASSES_MAX - 1 && size < largest / factor) {
      size = (size + 7) & ~7;
      sizes.add(size);
      size = (int) (size * factor);
    }
    sizes.add(largest);
    return sizes;
  }

  /** While the crawler is at the end of a list, the server reports an impossible age. */
  private static long age(Map<String, String> stats, int id) {
    long age = number(stats, "items:" + id + ":age");
    return age > number(stats, "uptime") + 1 ? 0 : age;
  }

  private static long number(Map<String, String> stats, String name) {
    return Long.parseLong(stats.getOrDefault(name, "0"));
  }

  /** The size of an item: its header, CAS value, key and value, with their terminators. */
  static int itemBytes(String key, int valueBytes) {
    return ITEM_HEADER_BYTES + Long.BYTES + key.length() + 1 + valueBytes + 2;
  }

  SizeClass classOf(int itemBytes) {
    for (SizeClass candidate : classes) {
      if (candidate.chunkBytes >= itemBytes) {
        return candidate;
      }
    }
    return classes.get(classes.size() - 1);
  }

  boolean isFull() {
    return freeBytes < marginBytes;
  }

  /** The class of the least recently used block; empty while the server has room. */
  Optional<SizeClass> victim() {
    if (!isFull()) {
      return Optional.empty();
    }
    return hasSsd
        ? classes.stream()
            .filter(SizeClass::holdsHeaders)
            .max(Comparator.comparingLong(SizeClass::items))
        : classes.stream()
            .filter(each -> each.chunkBytes >= CONTENT_BYTES_MIN && each.pages > 2)
            .max(Comparator.comparingLong(SizeClass::idleSeconds));
  }

  /** The class that should give a page to {@code taker}, by the ratio of memcached's own mover. */
  Optional<SizeClass> donorFor(SizeClass taker) {
    return victim().filter(oldest -> oldest.idleSeconds * 4 > taker.idleSeconds * 5);
  }
}
