package io.curvefs.cache.memcached;

import java.util.Map;

/**
 * How much a server can hold, from its {@code stats} and {@code stats settings}. Pure.
 *
 * @param memoryBytes its {@code -m}
 * @param ssdBytes the size of its extstore files; 0 without extstore
 * @param usableBytes how much block content fits before the server evicts any
 * @param flushesAtOnce whether it writes values to the SSD as they arrive ({@code ext_item_age=0})
 *     rather than when its memory is full
 */
public record MemcachedServerCapacity(
    long memoryBytes, long ssdBytes, long usableBytes, boolean flushesAtOnce) {
  /** Of a server that has not responded yet. */
  public static final MemcachedServerCapacity NONE = new MemcachedServerCapacity(0, 0, 0, false);

  /** The slab allocator may waste the rest. */
  private static final int MEMORY_USABLE_PERCENT = 85;

  /** The rest is for keys, headers and deleted values that are not compacted yet. */
  private static final int SSD_USABLE_PERCENT = 95;

  /** extstore fills one page with small values and one with large ones, and keeps one free. */
  private static final int PAGES_RESERVED = 3;

  /**
   * @throws NumberFormatException if a statistic is missing or malformed
   */
  public static MemcachedServerCapacity of(
      Map<String, String> stats, Map<String, String> settings) {
    long memory = number(stats, "limit_maxbytes");
    long usableMemory = memory / 100 * MEMORY_USABLE_PERCENT;
    if (!stats.containsKey("extstore_limit_maxbytes")) {
      return new MemcachedServerCapacity(memory, 0, usableMemory, false);
    }
    long ssd = number(stats, "extstore_limit_maxbytes");
    long pages = number(stats, "extstore_pages_free") + number(stats, "extstore_pages_used");
    long filled = ssd / Math.max(1, pages) * Math.max(0, pages - PAGES_RESERVED);
    // A value never spans two write buffers, so the end of each stays empty.
    long buffer = Math.max(1, number(settings, "ext_wbuf_size"));
    long content =
        filled / buffer * (buffer / MemcachedTier.ITEM_BYTES_MIN) * MemcachedPartLayout.BYTES;
    long usableSsd = content / 100 * SSD_USABLE_PERCENT;
    boolean atOnce = number(settings, "ext_item_age") == 0;
    return new MemcachedServerCapacity(
        memory, ssd, atOnce ? usableSsd : usableSsd + usableMemory, atOnce);
  }

  static long number(Map<String, String> stats, String name) {
    String value = stats.get(name);
    if (value == null) {
      throw new NumberFormatException("it does not report '" + name + "'");
    }
    return Long.parseLong(value);
  }

  public boolean hasSsd() {
    return ssdBytes > 0;
  }

  /** Memory and SSD together. */
  public long totalBytes() {
    return memoryBytes + ssdBytes;
  }
}
