package io.curvefs.space;

import java.util.ArrayList;
import java.util.List;

/**
 * A contiguous range of blocks on one volume. May span block groups.
 *
 * @param address the first block's address: the volume number in the upper 16 bits and the block
 *     number in the lower 48. Positive, and stored in this form
 * @param count the number of blocks, 1 or more
 */
public record BlockRange(long address, int count) implements Comparable<BlockRange> {
  private static final int VOLUME_SHIFT = 48;
  private static final long BLOCK_MASK = (1L << VOLUME_SHIFT) - 1;

  public BlockRange {
    if (address >>> VOLUME_SHIFT == 0
        || address < 0
        || count <= 0
        || (address & BLOCK_MASK) + count > VolumeLayout.BLOCKS_MAX) {
      throw new IllegalArgumentException(
          "not a range of blocks: " + Long.toHexString(address) + "+" + count);
    }
  }

  /**
   * Creates a range from its components.
   *
   * @param block the number of the first block on its volume, counted from the end of the header
   *     area
   */
  public static BlockRange of(VolumeNumber volume, long block, int count) {
    if (block < 0 || block >= VolumeLayout.BLOCKS_MAX) {
      throw new IllegalArgumentException("not a block of a volume: " + block);
    }
    return new BlockRange((long) volume.value() << VOLUME_SHIFT | block, count);
  }

  public VolumeNumber volume() {
    return new VolumeNumber((int) (address >>> VOLUME_SHIFT));
  }

  /** Number of the first block on its volume. */
  public long block() {
    return address & BLOCK_MASK;
  }

  /** Number of the first block after the range. */
  public long end() {
    return block() + count;
  }

  /** Where the range begins on the device, in bytes. */
  public long deviceOffset() {
    return VolumeLayout.HEADER_BYTES + block() * VolumeLayout.BLOCK_BYTES;
  }

  public long bytes() {
    return (long) count * VolumeLayout.BLOCK_BYTES;
  }

  /** The group of the first block. */
  public BlockGroupId group() {
    return new BlockGroupId(volume(), (int) (block() / VolumeLayout.GROUP_BLOCKS));
  }

  /** Index of the first block within its group. */
  public int firstInGroup() {
    return (int) (address & VolumeLayout.GROUP_BLOCKS - 1);
  }

  /** Whether the other range begins where this one ends, on the same volume. */
  public boolean isFollowedBy(BlockRange other) {
    return other.address == address + count;
  }

  /** Whether the two ranges share a block. */
  public boolean overlaps(BlockRange other) {
    return address < other.address + other.count && other.address < address + count;
  }

  /**
   * Returns a subrange.
   *
   * @param first the first block, relative to the start of this range
   * @param blocks 1 or more
   */
  public BlockRange part(int first, int blocks) {
    if (first < 0 || blocks > count - first) {
      throw new IllegalArgumentException("not in " + this + ": " + first + "+" + blocks);
    }
    return new BlockRange(address + first, blocks);
  }

  /**
   * Splits the range at every block number of the volume that is a multiple of the given size.
   *
   * @param blocks a power of two: {@link VolumeLayout#GROUP_BLOCKS}, or the number of blocks in a
   *     stored bitmap segment
   */
  public List<BlockRange> splitAtMultiplesOf(int blocks) {
    if (Integer.bitCount(blocks) != 1 || blocks < 0) {
      throw new IllegalArgumentException("not a power of two: " + blocks);
    }
    List<BlockRange> parts = new ArrayList<>();
    for (int first = 0; first < count; ) {
      int room = blocks - (int) (address + first & blocks - 1);
      BlockRange part = part(first, Math.min(room, count - first));
      parts.add(part);
      first += part.count;
    }
    return parts;
  }

  /** Orders by volume, then by block number. */
  @Override
  public int compareTo(BlockRange other) {
    int byAddress = Long.compare(address, other.address);
    return byAddress != 0 ? byAddress : Integer.compare(count, other.count);
  }

  @Override
  public String toString() {
    return volume() + ":" + block() + "+" + count;
  }
}
