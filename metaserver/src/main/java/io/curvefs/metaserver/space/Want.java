package io.curvefs.metaserver.space;

/**
 * A request to allocate blocks.
 *
 * @param blocks the desired number of blocks, including those for later use
 * @param blocksMin the number of blocks needed now, 1 to {@code blocks}
 * @param behind locality hint: the address of the block that the allocation should follow; 0 for
 *     none
 * @param rangesMax the maximum number of ranges, at least 1
 * @param whole whether to allocate nothing unless all of {@code blocksMin} fit in that many ranges
 */
public record Want(int blocks, int blocksMin, long behind, int rangesMax, boolean whole) {
  public Want {
    if (blocksMin <= 0 || blocks < blocksMin || behind < 0 || rangesMax <= 0) {
      throw new IllegalArgumentException(
          blocksMin + " to " + blocks + " blocks in " + rangesMax + " ranges behind " + behind);
    }
  }
}
