package io.curvefs.client.file.volume;

import io.curvefs.id.InodeId;
import io.curvefs.space.allocator.SpaceAllocator;

/**
 * The new blocks of one write-out.
 *
 * @param fileBlock the first of them in the file
 * @param afterAddress the address of the file's preceding block; 0 if there is none
 * @param followsCommit whether they start at the file's committed end
 */
record BlockPlacement(
    InodeId inode, long fileBlock, int count, long afterAddress, boolean followsCommit) {
  boolean isOfSmallFile() {
    return fileBlock + count <= SpaceAllocator.SMALL_BLOCKS_MAX;
  }

  /** Whether the file grows by small commits, like a log. */
  boolean isAppend() {
    return followsCommit && afterAddress != 0 && count < AppendWindows.BLOCKS_MAX;
  }
}
