package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.UUID;

/**
 * Configuration of the disk tier.
 *
 * @param directories the cache directories, at least one; created if missing
 * @param namespace the file system that the blocks belong to; several may share a directory, each
 *     with its own limits
 * @param bytesMax total capacity for this namespace, divided equally among the directories; 1 or
 *     more
 * @param filesMax maximum number of blocks, divided equally; 1 or more; each costs about 130 bytes
 *     of heap
 * @param freeRatioMin fraction of each disk that stays free regardless of {@code bytesMax}, 0 to 1
 * @param freeBytesMin bytes of each disk that stay free, 0 or more; the larger of the two minimums
 *     applies
 * @param queueBytesMax maximum bytes of pages queued for writing, 4 MiB or more, divided equally
 *     but at least one block per directory; excess blocks are dropped
 * @param pageWaitMax how long a read waits for pages
 * @param retryAfter how long a failing disk stays out of service before it is retried
 */
public record DiskTierOptions(
    List<Path> directories,
    UUID namespace,
    long bytesMax,
    int filesMax,
    double freeRatioMin,
    long freeBytesMin,
    long queueBytesMax,
    Duration pageWaitMax,
    Duration retryAfter) {
  /** More directories than any host has disks. */
  public static final int DIRECTORIES_MAX = 64;

  public DiskTierOptions {
    directories = directories.stream().map(path -> path.toAbsolutePath().normalize()).toList();
    require(
        !directories.isEmpty() && directories.size() <= DIRECTORIES_MAX,
        "cache directories must be 1 to " + DIRECTORIES_MAX + ": " + directories.size());
    require(
        new HashSet<>(directories).size() == directories.size(),
        "a cache directory is listed twice: " + directories);
    require(
        bytesMax >= directories.size(),
        "size of the disk cache must be at least 1 byte for each directory: " + bytesMax);
    require(
        filesMax >= directories.size(),
        "files of the disk cache must be at least 1 for each directory: " + filesMax);
    require(
        freeRatioMin >= 0 && freeRatioMin < 1,
        "free share of the cache disk must be at least 0 and below 1: " + freeRatioMin);
    require(freeBytesMin >= 0, "free bytes of the cache disk must be 0 or more: " + freeBytesMin);
    require(
        queueBytesMax >= SliceBlockId.BYTES_MAX,
        "write queue of the disk cache must hold one block of 4 MiB: " + queueBytesMax);
    require(!pageWaitMax.isNegative(), "negative wait for pages: " + pageWaitMax);
    require(!retryAfter.isNegative(), "negative retry time: " + retryAfter);
  }

  /** Returns the capacity of one directory. */
  long bytesMaxEach() {
    return bytesMax / directories.size();
  }

  /** Returns the file limit of one directory. */
  int filesMaxEach() {
    return filesMax / directories.size();
  }

  /**
   * Returns the write queue limit of one directory. The total is divided because all directories
   * may be on one hung disk, and reads need pages too.
   */
  long queueBytesMaxEach() {
    return Math.max(queueBytesMax / directories.size(), SliceBlockId.BYTES_MAX);
  }

  private static void require(boolean valid, String otherwise) {
    if (!valid) {
      throw new IllegalArgumentException(otherwise);
    }
  }
}
