package io.curvefs.client.cachepolicy;

import io.curvefs.cache.SliceBlockId;

/** Files of equal size, with consecutive inodes. */
record Dataset(long firstInode, long blocks, int blockBytes, int blocksPerFile) {
  long bytes() {
    return blocks * blockBytes;
  }

  SliceBlockId block(long number) {
    long inode = firstInode + number / blocksPerFile;
    return new SliceBlockId(
        inode, (int) (number % blocksPerFile), blockBytes, new SliceBlockId.InBucket(inode));
  }
}
