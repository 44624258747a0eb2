package io.curvefs.metaserver.space;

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
 */
public record AllocationRequest(
    int blocks, int blocksMin, long afterAddress, int rangesMax, boolean allOrNothing) {
  public AllocationRequest {
    if (blocksMin <= 0 || blocks < blocksMin || afterAddress < 0 || rangesMax <= 0) {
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
