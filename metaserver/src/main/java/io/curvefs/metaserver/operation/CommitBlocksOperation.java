package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.ChunkBlocks;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;

/**
 * Commits data written to a volume, making it part of its file. Fails with NOT_RESERVED if the
 * session never reserved the blocks, has returned them, or has lost its lease. If the request names
 * the file version it is based on, fails with CHANGED when another mount committed first: blocks
 * overwritten in place may no longer belong to the file, and its length may have changed.
 *
 * <p>A commit of moved blocks carries the same data as that version of the file. It must not fill
 * holes, and the file must not be open.
 */
final class CommitBlocksOperation {
  private static final int EXTENTS_MAX = 65_536;
  private static final int CHUNK_BLOCKS = ChunkLayout.CHUNK_BYTES / VolumeLayout.BLOCK_BYTES;
  private static final int CHUNKS_MAX = ChunkLayout.chunkCount(ChunkLayout.FILE_BYTES_MAX);

  private CommitBlocksOperation() {}

  static MutationPlan plan(CommitBlocks commit, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(commit.getInode());
    Inode inode = OperationChecks.requireFileOnVolumes(context, id);
    if (commit.hasBasedOn() && commit.getBasedOn() != inode.getDataVersion()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    OperationChecks.requireValidLength(commit.getLength());
    List<BlockRange> ranges = ranges(commit);
    if (ranges.size() > EXTENTS_MAX || BlockRangeProtoConverter.overlap(ranges)) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "a block twice, or more than " + EXTENTS_MAX + " extents");
    }
    for (BlockRange range : ranges) {
      if (!context.isReserved(range)) {
        throw new ErrorCodeException(
            ErrorCode.NOT_RESERVED, "blocks " + range + " are not reserved by this session");
      }
    }
    if (commit.getMoved()) {
      requireMovable(commit, id, context);
    }
    return MutationPlan.of(
        id,
        Effect.newBuilder()
            .setCommitBlocks(
                commit.toBuilder()
                    .clearWritten()
                    .clearWidened()
                    .setStampsChunks(context.recordsReuse())));
  }

  private static void requireMovable(
      CommitBlocks commit, InodeId id, MutationPlanningContext context) throws ErrorCodeException {
    if (!commit.hasBasedOn() || commit.getLength() > 0 || commit.hasMtime()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "a move is of one version, and changes neither length nor time");
    }
    for (ChunkBlocks chunk : commit.getChunksList()) {
      if (!context.hasBlocks(id, chunk)) {
        throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "a move fills no holes");
      }
    }
    OperationChecks.requireClosed(context, id);
  }

  /**
   * Returns the blocks of all extents, after checking that the extents are sorted and within their
   * chunks.
   */
  private static List<BlockRange> ranges(CommitBlocks commit) throws ErrorCodeException {
    List<BlockRange> ranges = new ArrayList<>();
    int lastIndex = -1;
    int end = 0;
    for (ChunkBlocks chunk : commit.getChunksList()) {
      boolean ordered = chunk.getIndex() >= lastIndex && chunk.getIndex() < CHUNKS_MAX;
      end = chunk.getIndex() == lastIndex ? end : 0;
      lastIndex = chunk.getIndex();
      for (BlockExtent extent : chunk.getBlocksList()) {
        ranges.add(OperationChecks.blocks(extent.getAddress(), extent.getCount()));
        ordered &=
            extent.getChunkBlock() >= end
                && extent.getCount() <= CHUNK_BLOCKS - extent.getChunkBlock();
        end = extent.getChunkBlock() + extent.getCount();
      }
      if (!ordered) {
        throw new ErrorCodeException(
            ErrorCode.BAD_REQUEST, "extents beyond their chunk or the one before");
      }
    }
    return ranges;
  }
}
