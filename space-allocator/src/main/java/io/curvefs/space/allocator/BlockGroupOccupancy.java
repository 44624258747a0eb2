package io.curvefs.space.allocator;

import io.curvefs.space.BlockGroupId;

/**
 * The usage of one block group.
 *
 * @param blocks its total number of blocks
 * @param free the number of free blocks
 * @param closed whether it is closed to new allocations
 */
public record BlockGroupOccupancy(BlockGroupId id, int blocks, int free, boolean closed) {
  public boolean isEmpty() {
    return free == blocks;
  }
}
