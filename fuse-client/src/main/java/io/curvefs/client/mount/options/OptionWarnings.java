package io.curvefs.client.mount.options;

import io.curvefs.client.text.ByteSize;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Finds options that are accepted but have no effect, or much less than they suggest. They are not
 * rejected, so that a host that has them in fstab can still mount.
 */
public final class OptionWarnings {
  /** A smaller size was probably given without its intended unit. */
  private static final long BYTES_MIN = 1L << 20;

  /** The maximum size of a block in the disk cache. */
  private static final long BLOCK_BYTES_MAX = 4L << 20;

  private static final List<MountOptionDefinition<?>> SIZES =
      List.of(
          MountOptionCatalog.CACHE_SIZE,
          MountOptionCatalog.CACHE_FREE,
          MountOptionCatalog.READ_AHEAD);

  private static final List<MountOptionDefinition<?>> MEMORY =
      List.of(
          MountOptionCatalog.MEMORY_BUDGET,
          MountOptionCatalog.MEMORY_CACHE,
          MountOptionCatalog.WRITE_BUFFER,
          MountOptionCatalog.KNOWN_FILES,
          MountOptionCatalog.CACHE_FILES);

  private static final List<MountOptionDefinition<?>> WRITEBACK_ONLY =
      List.of(MountOptionCatalog.WRITEBACK_SIZE, MountOptionCatalog.WRITEBACK_DEADLINE);

  private static final List<MountOptionDefinition<?>> DISK_CACHE_ONLY =
      List.of(
          MountOptionCatalog.CACHE_SIZE,
          MountOptionCatalog.CACHE_FILES,
          MountOptionCatalog.CACHE_FREE,
          MountOptionCatalog.CACHE_DUPLICATES);
  private static final List<MountOptionDefinition<?>> BUCKETS_ONLY =
      List.of(
          MountOptionCatalog.CACHE_POPULATE,
          MountOptionCatalog.UPLOAD_LIMIT,
          MountOptionCatalog.DOWNLOAD_LIMIT,
          MountOptionCatalog.MEMCACHED_POPULATE);

  private OptionWarnings() {}

  /**
   * Returns one line per warning.
   *
   * @param heapBytes the maximum memory that the process uses in addition to its buffers
   * @param memoryBytes the memory of the host, or the limit of the process's cgroup
   */
  public static List<String> of(MountOptions options, long heapBytes, long memoryBytes) {
    Map<String, String> given = options.given();
    List<String> warnings = new ArrayList<>();
    for (MountOptionDefinition<?> option : SIZES) {
      String name = option.name();
      String value = given.getOrDefault(name, "%");
      long bytes = value.endsWith("%") ? 0 : ByteSize.parse(name, value);
      if (bytes > 0 && bytes < BYTES_MIN) {
        warnings.add(
            "option %s=%s is only %s: write %s for larger units"
                .formatted(
                    name,
                    value,
                    ByteSize.text(bytes),
                    option.equals(MountOptionCatalog.CACHE_FREE) ? "10% or 50G" : "500M or 100G"));
      }
    }
    DiskCacheOptions disk = options.diskCache();
    long inFiles = disk.filesMax() * BLOCK_BYTES_MAX;
    if (MountOptionCatalog.CACHE_SIZE.isSetIn(given) && disk.bytesMax() > inFiles) {
      warnings.add(
          "option cache_size=%s is never reached: cache_files=%d blocks hold at most %s; raise cache_files to %d"
              .formatted(
                  given.get("cache_size"),
                  disk.filesMax(),
                  ByteSize.text(inFiles),
                  disk.bytesMax() / BLOCK_BYTES_MAX));
    }
    MemoryBudget budget = MemoryBudget.of(options, heapBytes, memoryBytes, false);
    long limit = Math.min(memoryBytes, options.memoryLimitBytes());
    long buffers = budget.totalBytes() - budget.transferBytes();
    if (MEMORY.stream().anyMatch(option -> option.isSetIn(given)) && heapBytes + buffers > limit) {
      warnings.add(
          ("memory_cache and write_buffer (%s) plus the heap for known_files and cache_files"
                  + " (%s) exceed %s, %s: the mount may be killed when it uses them")
              .formatted(
                  ByteSize.text(buffers),
                  ByteSize.text(heapBytes),
                  limit < memoryBytes ? "memory_limit" : "the available memory",
                  ByteSize.text(limit)));
    }
    if (!options.writeback().enabled()) {
      addIneffective(warnings, given, WRITEBACK_ONLY, "without option writeback");
    }
    for (String flag : GenericMountOptions.ACCESS_TIMES) {
      if (given.containsKey(flag)) {
        warnings.add(
            "option " + flag + " has no effect: reads update the access time of a file once a day");
      }
    }
    return warnings;
  }

  /** Returns warnings for options that have no effect on a file system that uses volumes. */
  public static List<String> onVolumes(MountOptions options) {
    List<String> warnings = new ArrayList<>();
    addIneffective(warnings, options.given(), BUCKETS_ONLY, "on volumes");
    if (!MountOptionCatalog.CACHE_DIR.isSetIn(options.given())) {
      addIneffective(
          warnings, options.given(), DISK_CACHE_ONLY, "on volumes without option cache_dir");
    }
    return warnings;
  }

  private static void addIneffective(
      List<String> warnings,
      Map<String, String> given,
      List<MountOptionDefinition<?>> options,
      String where) {
    for (MountOptionDefinition<?> option : options) {
      if (option.isSetIn(given)) {
        warnings.add("option " + option.name() + " has no effect " + where);
      }
    }
  }
}
