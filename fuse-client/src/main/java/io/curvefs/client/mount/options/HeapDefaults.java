package io.curvefs.client.mount.options;

/**
 * The defaults of the options that take heap, in option syntax. {@code bin/mount.curvefs} derives
 * the heap limit from the host's memory, and reports in system properties what that heap holds.
 */
final class HeapDefaults {
  private static final int KNOWN_FILES_MIN = 1_500_000;
  private static final int CACHE_FILES_MIN = 1_000_000;
  private static final int CACHE_FILES_MAX = 64_000_000;

  /** Files of this average size, or larger, fill the disk cache. */
  private static final int BLOCK_BYTES = 64 << 10;

  private HeapDefaults() {}

  static String knownFiles() {
    return Integer.toString(Integer.getInteger("curvefs.known_files", KNOWN_FILES_MIN));
  }

  static String cacheFiles(long cacheBytes) {
    int max = Integer.getInteger("curvefs.cache_files_max", CACHE_FILES_MAX);
    return Long.toString(Math.min(max, Math.max(CACHE_FILES_MIN, cacheBytes / BLOCK_BYTES)));
  }
}
