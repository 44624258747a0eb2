package io.curvefs.client.meta.usage;

/**
 * The usage and limits of the file system.
 *
 * @param bytes bytes used by files; on volumes, all space that is not free, including reserved and
 *     quarantined blocks
 * @param bytesMax the volume capacity or quota; 0 if unlimited
 * @param inodesMax the inode quota; 0 if unlimited
 */
public record FileSystemUsage(long bytes, long inodes, long bytesMax, long inodesMax) {
  /** A bucket has no capacity limit, but df needs a total: 1 PiB. */
  public static final long NOMINAL_BYTES = 1L << 50;

  /** Returns the size that df shows. */
  public long totalBytes() {
    return bytesMax == 0 ? NOMINAL_BYTES : bytesMax;
  }
}
