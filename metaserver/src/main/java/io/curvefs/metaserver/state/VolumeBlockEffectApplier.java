package io.curvefs.metaserver.state;

import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;

/**
 * Applies effects to the blocks of files on volumes. A block removed from a file is quarantined in
 * the same entry, so it is neither leaked nor reused while a client may still read it.
 *
 * @param session the requesting session, or 0 if none
 */
record VolumeBlockEffectApplier(
    int session,
    InodeRowUpdater inodes,
    VolumeSpaceTable space,
    ChunkTable chunks,
    Timestamp time) {
  void reserve(ReserveBlocks reserve) throws StalePlanException {
    space.requireFileSystem();
    for (BlockRange range : BlockRangeProtoConverter.of(reserve.getRangesList())) {
      space.reserve(session, range);
    }
  }

  void returnBlocks(ReturnBlocks giveBack) throws StalePlanException {
    space.requireFileSystem();
    long numberMax = giveBack.getNumberMax() == 0 ? Long.MAX_VALUE : giveBack.getNumberMax();
    List<BlockRange> ranges = BlockRangeProtoConverter.of(giveBack.getRangesList());
    if (giveBack.getQuarantine()) {
      space.quarantineReserved(session, ranges, numberMax);
    } else {
      ranges.forEach(range -> space.returnReserved(session, range, numberMax));
    }
  }

  void commit(CommitBlocks commit) throws StalePlanException {
    space.requireFileSystem();
    Inode.Builder inode = inodes.existing(commit.getInode());
    if (commit.hasBasedOn()) {
      InodeRowUpdater.requireVersion(inode, commit.getBasedOn());
    }
    for (ChunkBlocks added : commit.getChunksList()) {
      for (BlockExtent extent : added.getBlocksList()) {
        space.consumeReserved(session, BlockRangeProtoConverter.of(extent));
      }
      Chunk before = chunks.chunk(inode, added.getIndex());
      List<BlockRange> dropped = new ArrayList<>();
      List<BlockExtent> after =
          BlockExtentFunctions.replaced(before.getBlocksList(), added.getBlocksList(), dropped);
      chunks.putBlocks(
          inode,
          added.getIndex(),
          commit.getStampsChunks() ? chunks.stamped(before) : before,
          after,
          dropped);
    }
    if (commit.getStampsChunks() && commit.getLength() > inode.getLength()) {
      stampLastBlock(inode);
    }
    chunks.collect(inode.getId());
    long lengthBefore = inode.getLength();
    inodes.advanceDataVersion(inode);
    if (commit.getMoved()) {
      inodes.writeResized(inode, lengthBefore, inode.getCtime());
      return;
    }
    inode.setLength(Math.max(lengthBefore, commit.getLength()));
    InodeRowUpdater.clearCapability(inode);
    inode.setMtime(commit.hasMtime() ? commit.getMtime() : time);
    Timestamp ctime =
        commit.hasChanged() ? InodeRowUpdater.later(inode.getCtime(), commit.getChanged()) : time;
    inodes.writeResized(inode, lengthBefore, ctime);
  }

  /**
   * An append takes the rest of the last block in place. That is like getting a block, because a
   * cluster that is restored to the shorter file writes there without a record.
   */
  private void stampLastBlock(Inode.Builder inode) throws StalePlanException {
    if (inode.getLength() % VolumeLayout.BLOCK_BYTES == 0) {
      return;
    }
    int index = (int) (inode.getLength() / ChunkLayout.CHUNK_BYTES);
    Chunk chunk = chunks.chunk(inode, index);
    Chunk stamped = chunks.stamped(chunk);
    if (chunk.getBlocksCount() > 0 && stamped.getAddedAt() != chunk.getAddedAt()) {
      chunks.putBlocks(inode, index, stamped, chunk.getBlocksList(), List.of());
    }
  }

  void punchHole(PunchHole punch) throws StalePlanException {
    space.requireFileSystem();
    Inode.Builder inode = inodes.existing(punch.getInode());
    if (inode.getType() != FileType.REGULAR) {
      throw StalePlanException.conflict("not a regular file");
    }
    if (punch.hasBasedOn()) {
      InodeRowUpdater.requireVersion(inode, punch.getBasedOn());
    }
    drop(inode, punch);
    chunks.collect(inode.getId());
    InodeRowUpdater.clearCapability(inode);
    inode.setMtime(time);
    inodes.advanceDataVersion(inode);
    inodes.writeResized(inode, inode.getLength());
  }

  private void drop(Inode.Builder inode, PunchHole punch) throws StalePlanException {
    long from = punch.getFirstBlock();
    long to = from + punch.getCount();
    int first =
        Math.toIntExact(
            (from + BlockExtentFunctions.CHUNK_BLOCKS - 1) / BlockExtentFunctions.CHUNK_BLOCKS);
    int end = Math.toIntExact(to / BlockExtentFunctions.CHUNK_BLOCKS);
    int fromInChunk = (int) (from % BlockExtentFunctions.CHUNK_BLOCKS);
    int toInChunk = (int) (to % BlockExtentFunctions.CHUNK_BLOCKS);
    if (first > end) {
      drop(inode, end, fromInChunk, toInChunk);
      return;
    }
    if (fromInChunk > 0) {
      drop(inode, first - 1, fromInChunk, BlockExtentFunctions.CHUNK_BLOCKS);
    }
    if (toInChunk > 0) {
      drop(inode, end, 0, toInChunk);
    }
    if (first < end) {
      chunks.truncateChunks(inode, first, end, punch.getExtentsMax());
    }
  }

  /**
   * Punches a hole between two block indexes of a chunk. The caller must collect the dropped
   * blocks.
   */
  void drop(Inode.Builder inode, int index, int from, int to) throws StalePlanException {
    Chunk before = chunks.chunk(inode, index);
    List<BlockRange> dropped = new ArrayList<>();
    List<BlockExtent> after =
        BlockExtentFunctions.without(before.getBlocksList(), from, to - from, dropped);
    if (!dropped.isEmpty()) {
      chunks.putBlocks(inode, index, before, after, dropped);
    }
  }
}
