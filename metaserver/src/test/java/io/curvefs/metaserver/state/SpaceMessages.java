package io.curvefs.metaserver.state;

import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.HoldBlockGroups;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SetAttributes;

/** Effects and entries that move blocks, for tests. */
final class SpaceMessages {
  static final int CHUNK_BLOCKS = 16_384;

  private SpaceMessages() {}

  static BlockRange range(long address, int count) {
    return BlockRange.newBuilder().setAddress(address).setCount(count).build();
  }

  static BlockExtent extent(int at, long address, int count) {
    return BlockExtent.newBuilder().setChunkBlock(at).setCount(count).setAddress(address).build();
  }

  static LogEntry.Builder hold(long address, int blocks) {
    return LogEntry.newBuilder()
        .setHoldBlockGroups(
            HoldBlockGroups.newBuilder()
                .setFileSystem(Machine.FILE_SYSTEM)
                .addGroups(BlockGroup.newBuilder().setAddress(address).setBlocks(blocks)));
  }

  static Effect.Builder reserve(BlockRange... ranges) {
    ReserveBlocks.Builder reserve = ReserveBlocks.newBuilder();
    for (BlockRange range : ranges) {
      reserve.addRanges(range);
    }
    return Effect.newBuilder().setReserveBlocks(reserve);
  }

  static Effect.Builder giveBack(BlockRange range, long numberMax) {
    return Effect.newBuilder()
        .setReturnBlocks(ReturnBlocks.newBuilder().addRanges(range).setNumberMax(numberMax));
  }

  /** The file ends behind the extent, or later. */
  static Effect.Builder commit(long inode, int chunk, BlockExtent extent) {
    long end = (long) chunk * CHUNK_BLOCKS + extent.getChunkBlock() + extent.getCount();
    return Effect.newBuilder()
        .setCommitBlocks(
            CommitBlocks.newBuilder()
                .setInode(inode)
                .setLength(end * 4096)
                .addChunks(ChunkBlocks.newBuilder().setIndex(chunk).addBlocks(extent)));
  }

  /**
   * @param extentsMax 0: all at once
   */
  static Effect.Builder truncate(long inode, long length, int extentsMax) {
    return Effect.newBuilder()
        .setSetAttributes(
            SetAttributes.newBuilder().setInode(inode).setLength(length).setExtentsMax(extentsMax));
  }

  /** See {@link #truncate}. */
  static Effect.Builder punch(long inode, long first, long count, int extentsMax) {
    return Effect.newBuilder()
        .setPunchHole(
            PunchHole.newBuilder()
                .setInode(inode)
                .setFirstBlock(first)
                .setCount(count)
                .setExtentsMax(extentsMax));
  }

  static LogEntry.Builder freeCut(long inode, int extentsMax) {
    return LogEntry.newBuilder()
        .setFreeTruncatedChunks(
            FreeTruncatedChunks.newBuilder()
                .setFileSystem(Machine.FILE_SYSTEM)
                .setInode(inode)
                .setExtentsMax(extentsMax));
  }
}
