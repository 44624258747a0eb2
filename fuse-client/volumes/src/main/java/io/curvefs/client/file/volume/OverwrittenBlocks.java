package io.curvefs.client.file.volume;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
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

  /** Records that the data of these blocks was rewritten at their current addresses. */
  void markRewritten(List<SuspectBlock> blocks) {
    blocks.forEach(block -> runs.put(block.location));
  }

  boolean covers(long block) {
    return runs.covers(block);
  }

  void clear() {
    runs.clear();
    foundIn = null;
    longest = 0;
  }

  /**
   * An overwritten block that may no longer contain the written data.
   *
   * @param location the block's current location
   * @param skipBytes the number of leading bytes to preserve, because another mount has written to
   *     the same block
   */
  record SuspectBlock(BlockRun location, int skipBytes) {}

  /**
   * Verifies that all overwritten blocks still belong to the file at a version.
   *
   * @param ends the data that can be rewritten. Other mounts replace such last blocks with copies,
   *     or zero them past the end of file that they know
   * @return the blocks that need rewriting, or null if the caller must retry with a newer version
   * @throws ErrorCodeException EIO if another mount has freed some of the blocks
   */
  @Nullable List<SuspectBlock> findSuspectBlocks(
      BlockMapCache.FileVersion now, UncommittedTailBlockCopy ends) throws IOException {
    BlockMapCache.FileVersion then = foundIn;
    if (then == null || then.dataVersion() == now.dataVersion()) {
      return List.of();
    }
    boolean exposed =
        now.length() < longest && now.length() % BLOCK != 0 && covers(now.length() / BLOCK);
    List<SuspectBlock> doubtful = new ArrayList<>();
    for (BlockRun run : splitAt(ends.blocks())) {
      BlockMapCache.BlockMapping located = committed.locate(run.fileBlock(), run.end());
      if (!located.version().equals(now)) {
        return null;
      }
      BlockRun found = located.runs().get(0);
      boolean same = BlockRunMap.of(located.runs()).all().equals(List.of(run));
      boolean isKept = ends.has(run.fileBlock()) && !found.isHole();
      if (exposed || !(same || isKept)) {
        throw new ErrorCodeException(
            ErrorCode.EIO,
            "inode "
                + inode
                + " was truncated or replaced by another client while this mount was writing it");
      }
      if (isKept) {
        long behind = same ? then.length() - found.fileBlock() * BLOCK : 0;
        doubtful.add(new SuspectBlock(found, (int) Math.max(0, Math.min(BLOCK, behind))));
      }
    }
    return doubtful;
  }

  /** Returns all runs, with each of the given blocks split off as its own run. */
  private List<BlockRun> splitAt(Set<Long> blocks) {
    List<BlockRun> cut = new ArrayList<>();
    for (BlockRun run : runs.all()) {
      long at = run.fileBlock();
      for (long block : new TreeSet<>(blocks).subSet(at, run.end())) {
        if (at < block) {
          cut.add(run.part(at, block));
        }
        cut.add(run.part(block, block + 1));
        at = block + 1;
      }
      if (at < run.end()) {
        cut.add(run.part(at, run.end()));
      }
    }
    return cut;
  }
}
