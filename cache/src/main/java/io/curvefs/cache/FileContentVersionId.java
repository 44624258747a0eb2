package io.curvefs.cache;

/**
 * Identifies one version of a file's entire contents, which the disk cache can store as one plain
 * file.
 *
 * @param id the file's id, 0 or more; never reused
 * @param version content version, 0 or more; the same id and version imply the same data
 * @param length length in bytes, 1 or more
 */
public record FileContentVersionId(long id, long version, long length) implements DiskCacheEntryId {
  /**
   * Shorter files are cached as blocks, because the cache file of such a short block is already a
   * plain file.
   */
  public static final long BYTES_MIN = 1 << 20;

  /** Even a short file uses as much heap as this many blocks. */
  private static final long BLOCKS_MIN = 4;

  public FileContentVersionId {
    if (id < 0 || version < 0 || length < 1) {
      throw new IllegalArgumentException("not a file: " + id + "_" + version + "_" + length);
    }
  }

  @Override
  public long inode() {
    return id;
  }

  @Override
  public long bytes() {
    return length;
  }

  /**
   * Returns how many blocks a file of this length counts as against a limit on the number of
   * blocks.
   */
  public static long blocksOf(long length) {
    return Math.max(BLOCKS_MIN, (length + SliceBlockId.BYTES_MAX - 1) / SliceBlockId.BYTES_MAX);
  }

  /** Returns the prefix of its name in cache directories, which is also its name in logs. */
  @Override
  public String toString() {
    return id + "_" + version + "_" + length;
  }
}
