package io.curvefs.client.file.volume;

import io.curvefs.proto.BlockExtent;
import io.curvefs.space.BlockRange;
import java.util.List;

/**
 * Consecutive blocks of a file and their location on a volume.
 *
 * @param fileBlock the first block's number in the file, 0 or more
 * @param count the number of blocks, 1 or more
 * @param address the first block's volume address, with the others following it; {@link #HOLE} if
 *     the blocks are unallocated and read as zeros
 */
record BlockRun(long fileBlock, int count, long address) {
  static final long HOLE = 0;

  BlockRun {
    if (fileBlock < 0 || count <= 0) {
      throw new IllegalArgumentException("not blocks of a file: " + fileBlock + "+" + count);
    }
  }

  static BlockRun of(int chunk, BlockExtent extent) {
    return new BlockRun(
        (long) chunk * BlockMapCache.CHUNK_BLOCKS + extent.getChunkBlock(),
        extent.getCount(),
        extent.getAddress());
  }

  /** The run must not be a hole or cross a chunk boundary. */
  BlockExtent toExtent() {
    return BlockExtent.newBuilder()
        .setChunkBlock((int) (fileBlock % BlockMapCache.CHUNK_BLOCKS))
        .setCount(count)
        .setAddress(address)
        .build();
  }

  boolean isHole() {
    return address == HOLE;
  }

  long end() {
    return fileBlock + count;
  }

  /** Returns the blocks' range on their volume. Not valid for a hole. */
  BlockRange range() {
    return new BlockRange(address, count);
  }

  /** Returns the part between two file blocks, which must be within this run. */
  BlockRun part(long from, long to) {
    return new BlockRun(from, (int) (to - from), isHole() ? HOLE : address + (from - fileBlock));
  }

  /** Whether the other run starts where this one ends, both in the file and on the volume. */
  boolean isContinuedBy(BlockRun other) {
    return other.fileBlock == end()
        && (isHole() ? other.isHole() : other.address == address + count);
  }

  static List<BlockRange> ranges(List<BlockRun> runs) {
    return runs.stream().map(BlockRun::range).toList();
  }
}
