package io.curvefs.objectstore.s3;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/**
 * The connection limits and timeouts of an {@link S3ObjectStore}.
 *
 * @param concurrentPutsMax connections for writing, 1 to 10000; further puts are queued, and their
 *     timeout starts when they are sent ({@link PutQueue})
 * @param concurrentReadsMax connections for reading, listing and deleting, 1 to 10000; further
 *     requests wait likewise
 * @param connectTimeout the longest wait for a connection to open
 * @param stallTimeout the longest time without any transfer before an attempt is aborted and
 *     retried
 * @param totalTimeout the timeout of one call including all attempts, at least the stall timeout. A
 *     put that keeps making progress over a slow link may take {@link #PROGRESSING_PUT_FACTOR}
 *     times as long, so that many large puts do not time each other out.
 */
public record S3ConnectionLimits(
    int concurrentPutsMax,
    int concurrentReadsMax,
    Duration connectTimeout,
    Duration stallTimeout,
    Duration totalTimeout) {

  /** With one block in flight and 60 s, a link of 14 KB/s is enough. */
  static final int PROGRESSING_PUT_FACTOR = 5;

  /** 100 Gbit/s at 200 ms latency requires about 750 blocks in flight. */
  private static final int MOUNT_CONNECTIONS_MAX = 4096;

  /**
   * 64 connections each for writes and reads, with timeouts of 5 s to connect, 20 s for a stall and
   * 60 s in total.
   */
  public static final S3ConnectionLimits DEFAULTS =
      new S3ConnectionLimits(
          64, 64, Duration.ofSeconds(5), Duration.ofSeconds(20), Duration.ofSeconds(60));

  /**
   * The defaults, with enough connections to upload small writes, and to delete quickly on a store
   * without batch deletes.
   */
  public static final S3ConnectionLimits METASERVER =
      new S3ConnectionLimits(
          256, 512, DEFAULTS.connectTimeout, DEFAULTS.stallTimeout, DEFAULTS.totalTimeout);

  public S3ConnectionLimits {
    if (concurrentPutsMax < 1 || concurrentPutsMax > 10_000) {
      throw new IllegalArgumentException(
          "concurrent puts must be 1 to 10000, not " + concurrentPutsMax);
    }
    if (concurrentReadsMax < 1 || concurrentReadsMax > 10_000) {
      throw new IllegalArgumentException(
          "concurrent reads must be 1 to 10000, not " + concurrentReadsMax);
    }
    if (connectTimeout.toMillis() < 1
        || stallTimeout.toMillis() < 1
        || totalTimeout.compareTo(stallTimeout) < 0) {
      throw new IllegalArgumentException(
          "timeouts must be positive and the total timeout at least the stall timeout, not connect %s, stall %s, total %s"
              .formatted(connectTimeout, stallTimeout, totalTimeout));
    }
  }

  /**
   * Returns the defaults with as many connections as this process's file descriptor limit allows.
   */
  public static S3ConnectionLimits forMount() {
    try {
      for (String line : Files.readAllLines(Path.of("/proc/self/limits"))) {
        if (line.startsWith("Max open files")) {
          return forOpenFiles(Long.parseLong(line.split(" +", -1)[3]));
        }
      }
      return DEFAULTS;
    } catch (IOException | NumberFormatException e) {
      return DEFAULTS;
    }
  }

  /** Puts and reads may each take a quarter of the file descriptors. */
  static S3ConnectionLimits forOpenFiles(long openFilesMax) {
    int each = (int) Math.max(1, Math.min(MOUNT_CONNECTIONS_MAX, openFilesMax / 4));
    return new S3ConnectionLimits(
        each, each, DEFAULTS.connectTimeout, DEFAULTS.stallTimeout, DEFAULTS.totalTimeout);
  }

  /** Returns the timeout of a put that keeps making progress. */
  public Duration progressingPutTimeout() {
    return totalTimeout.multipliedBy(PROGRESSING_PUT_FACTOR);
  }

  /** Returns a copy with a different total timeout, to which the other timeouts are capped. */
  public S3ConnectionLimits withTotalTimeout(Duration timeout) {
    return new S3ConnectionLimits(
        concurrentPutsMax,
        concurrentReadsMax,
        min(connectTimeout, timeout),
        min(stallTimeout, timeout),
        timeout);
  }

  private static Duration min(Duration a, Duration b) {
    return a.compareTo(b) < 0 ? a : b;
  }
}
