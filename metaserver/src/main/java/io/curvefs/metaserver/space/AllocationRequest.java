package io.curvefs.metaserver.space;

import io.curvefs.proto.Reserve;

/**
 * A request to allocate blocks.
 *
 * @param blocks the desired number of blocks, including those for later use
 * @param blocksMin the number of blocks needed now, 1 to {@code blocks}
 * @param afterAddress locality hint: the address of the block that the allocation should follow; 0
 *     for none
 * @param rangesMax the maximum number of ranges, at least 1
 * @param allOrNothing whether to allocate nothing unless all of {@code blocksMin} fit in that many
 *     ranges
 * @param runBlocks the size of the files that will use the blocks, at least {@code blocksMin};
 *     longer ranges are no better. 0 if unknown
 */
public record AllocationRequest(
    int blocks,
    int blocksMin,
    long afterAddress,
    int rangesMax,
    boolean allOrNothing,
    int runBlocks) {
  /** Creates a request for files of unknown size. */
  public AllocationRequest(
      int blocks, int blocksMin, long afterAddress, int rangesMax, boolean allOrNothing) {
    this(blocks, blocksMin, afterAddress, rangesMax, allOrNothing, 0);
  }

  /** Returns the {@code runBlocks} of a client's request. */
  public static int runBlocksOf(Reserve reserve) {
    int hint = reserve.getRunBlocks();
    return hint <= 0 ? 0 : Math.min(reserve.getBlocks(), Math.max(hint, reserve.getBlocksMin()));
  }

  public AllocationRequest {
    if (blocksMin <= 0
        || blocks < blocksMin
        || (runBlocks != 0 && runBlocks < blocksMin)
        || afterAddress < 0
        || rangesMax <= 0) {
      throw new IllegalArgumentException(
          blocksMin
              + " to "
              + blocks
              + " blocks in "
              + rangesMax
              + " ranges behind "
              + afterAddress);
    }
  }
}
