package io.curvefs.cache;

/**
 * Identifies a block: up to 4 MiB of immutable file data.
 *
 * @param slice id of the slice that the block belongs to, 0 or more
 * @param index position of the block within its slice, 0 or more
 * @param length size of the whole block in bytes, 1 to {@link #BYTES_MAX}
 */
public record SliceBlockId(long slice, int index, int length) implements DiskCacheEntryId {
  /** Maximum block size: 4 MiB. */
  public static final int BYTES_MAX = 4 << 20;

  public SliceBlockId {
    if (slice < 0 || index < 0 || length < 1 || length > BYTES_MAX) {
      throw new IllegalArgumentException("not a block: " + slice + "_" + index + "_" + length);
    }
  }

  @Override
  public long bytes() {
    return length;
  }

  /** The block's name in file names and logs: {@code <slice>_<index>_<length>}, decimal. */
  @Override
  public String toString() {
    return slice + "_" + index + "_" + length;
  }
}
