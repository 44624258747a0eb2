package io.curvefs.client.file.volume;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the committed blocks of one file that were overwritten in place since its last commit. If
 * another mount has freed some of them meanwhile, the data written to those is lost. Guarded by the
 * file's ordering lock.
 */
final class OverwrittenBlocks {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final InodeId inode;
  private final BlockMapCache committed;
  private final BlockRunMap runs = new BlockRunMap();

  /** Those of the blocks that were the file's partly filled last block. */
  private final Set<Long> lastBlocks = new HashSet<>();

  /** The file version at the first overwrite, or null if no block was overwritten. */
  private BlockMapCache.@Nullable FileVersion foundIn;

  /** The file's greatest length at the time of any overwrite. */
  private long longest;

  OverwrittenBlocks(InodeId inode, BlockMapCache committed) {
    this.inode = inode;
    this.committed = committed;
  }

  /**
   * Adds overwritten blocks. If a file block was written at two addresses, the first is kept,
   * because the data written there must be verified too.
   */
  void add(List<BlockRun> more, BlockMapCache.FileVersion in) {
    for (BlockRun run : more) {
      for (BlockRun part : runs.within(run.fileBlock(), run.end())) {
        if (part.isHole()) {
          runs.put(run.part(part.fileBlock(), part.end()));
        }
      }
    }
    if (foundIn == null && !runs.isEmpty()) {
      foundIn = in;
    }
    longest = more.isEmpty() ? longest : Math.max(longest, in.length());
    if (covers(in.length() / BLOCK)) {
      committed.markLastBlockOverwritten(in.length());
    }
  }

  void markLastBlock(long block) {
    lastBlocks.add(block);
  }

  /** Whether a block was overwritten at this address. */
  boolean contains(BlockRun block) {
    return !block.isHole() && runs.at(block.fileBlock()).equals(block);
  }

  boolean covers(long block) {
    return runs.covers(block);
  }

  void clear() {
    runs.clear();
    lastBlocks.clear();
    foundIn = null;
    longest = 0;
  }

  /**
   * Finds the overwritten blocks that may lack the written data in a version. Other mounts replace
   * blocks with copies, and on a full volume zero a last block past the end that they know.
   *
   * @return their file blocks, or null if the caller must retry with a newer version
   * @throws ErrorCodeException EIO if another mount has freed some of the blocks
   */
  @Nullable Set<Long> findSuspectBlocks(BlockMapCache.FileVersion now) throws IOException {
    BlockMapCache.FileVersion then = foundIn;
    if (then == null || then.dataVersion() == now.dataVersion()) {
      return Set.of();
    }
    boolean exposed =
        now.length() < longest && now.length() % BLOCK != 0 && covers(now.length() / BLOCK);
    Set<Long> suspects = new HashSet<>(lastBlocks);
    for (BlockRun run : runs.all()) {
      BlockMapCache.BlockMapping located = committed.locate(run.fileBlock(), run.end());
      if (!located.version().equals(now)) {
        return null;
      }
      for (BlockRun found : located.runs()) {
        if (exposed || found.isHole()) {
          throw ErrorCodeException.forUser(
              ErrorCode.EIO,
              "inode "
                  + inode
                  + " was truncated or replaced by another client while this mount was writing it");
        }
        if (!found.equals(run.part(found.fileBlock(), found.end()))) {
          LongStream.range(found.fileBlock(), found.end()).forEach(suspects::add);
        }
      }
    }
    return suspects;
  }
}
