package io.curvefs.client.mount.options;

import io.curvefs.cache.disk.DiskTierOptions;
import io.curvefs.client.text.FileNameCodec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The mount options of the disk cache.
 *
 * @param directories where it is; {@code bytesMax} and {@code filesMax} are split evenly
 * @param bytesMax its limit for this file system, all directories together; 0: no disk cache
 * @param filesMax most blocks in it, 1 or more
 * @param freeRatioMin share of each disk that stays free, at least 0 and below 1
 * @param freeBytesMin bytes of each disk that stay free, 0 or more; the larger floor holds
 * @param populate which blocks go into it
 * @param duplicates whether it also keeps blocks that a memcached server on this host holds
 */
public record DiskCacheOptions(
    List<Path> directories,
    long bytesMax,
    int filesMax,
    double freeRatioMin,
    long freeBytesMin,
    CachePopulation populate,
    boolean duplicates) {

  /** The values of {@code cache_populate}. */
  public enum CachePopulation {
    /** Only blocks that are read. */
    READ,
    /** Also written blocks, unless that would slow a large save. */
    AUTO,
    /** Also all written blocks. */
    ALL
  }

  private static final Duration RETRY_AFTER = Duration.ofSeconds(30);

  public DiskCacheOptions {
    directories = List.copyOf(directories);
    if (directories.isEmpty() || new HashSet<>(directories).size() < directories.size()) {
      throw new IllegalArgumentException(
          "option cache_dir must list directories without duplicates: " + directories);
    }
    if (directories.size() > DiskTierOptions.DIRECTORIES_MAX) {
      throw new IllegalArgumentException(
          "option cache_dir names more than " + DiskTierOptions.DIRECTORIES_MAX + " directories");
    }
    if (filesMax < directories.size()) {
      throw new IllegalArgumentException(
          "option cache_files must be at least 1 for each directory: " + filesMax);
    }
  }

  /**
   * Extracts the disk cache options from the given mount options.
   *
   * @throws IllegalArgumentException if an option is invalid; the message names it
   */
  static DiskCacheOptions from(Map<String, String> given, Path directoryDefault) {
    MinFreeSpace free = MountOptionCatalog.CACHE_FREE.valueIn(given);
    long bytesMax = MountOptionCatalog.CACHE_SIZE.valueIn(given);
    return new DiskCacheOptions(
        MountOptionCatalog.CACHE_DIR.valueIn(given, FileNameCodec.of(directoryDefault)),
        bytesMax,
        MountOptionCatalog.CACHE_FILES.valueIn(given, HeapDefaults.cacheFiles(bytesMax)),
        free.ratio(),
        free.bytes(),
        MountOptionCatalog.CACHE_POPULATE.valueIn(given),
        MountOptions.isOn(MountOptionCatalog.CACHE_DUPLICATES, given));
  }

  /**
   * Returns the options for a file system's disk tier, or null if the disk cache is disabled.
   *
   * @param queueBytesMax the memory for blocks waiting to be written
   * @param pageWaitMax how long a read waits for free buffer pages
   */
  public @Nullable DiskTierOptions tier(UUID fileSystem, long queueBytesMax, Duration pageWaitMax) {
    return bytesMax == 0
        ? null
        : new DiskTierOptions(
            directories,
            fileSystem,
            Math.max(bytesMax, directories.size()),
            filesMax,
            freeRatioMin,
            freeBytesMin,
            queueBytesMax,
            pageWaitMax,
            RETRY_AFTER);
  }
}
