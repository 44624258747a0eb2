package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.JournalCommitWatermarks;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.WriteOrder;

/**
 * Commits data uploaded to the object store, making it part of its file. This completes write(2) at
 * fsync or close. Fails with CHANGED for write-back journal blocks that were already committed or
 * dropped, so that a commit whose response was lost is not applied twice. A commit retried in
 * another session also fails with CHANGED if it might undo later changes, as do journaled blocks
 * that would violate the {@link WriteOrder}, and the late data of a dead writer.
 */
final class CommitObjectDataOperation {
  private CommitObjectDataOperation() {}

  static MutationPlan plan(CommitExtents commit, int session, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(commit.getInode());
    Inode inode = OperationChecks.inode(context, id);
    if (commit.hasGeneration()) {
      OperationChecks.requireSameFile(inode, commit.getGeneration());
    }
    if (inode.getType() != FileType.REGULAR) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (context.volumes() != null) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "files of this file system are on volumes");
    }
    OperationChecks.requireValidLength(commit.getLength());
    OperationChecks.requireValidJournalBlocks(commit.getStagedList());
    if (JournalCommitWatermarks.areAlreadyApplied(
            inode.getJournalMarksList(), commit.getStagedList())
        || (commit.hasIfVersion() && commit.getIfVersion() != inode.getDataVersion())
        || (commit.getRepeated() && !commit.getAppend() && !context.isSafeToRetry(inode, commit))) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    for (ChunkExtents chunk : commit.getChunksList()) {
      for (Extent extent : chunk.getExtentsList()) {
        check(extent);
      }
    }
    if (commit.getInlineBlocksCount() > 0) {
      InlineBlockChecks.require(!commit.getShared(), "cannot be shared");
      InlineBlockChecks.check(
          commit.getInlineBlocksList(),
          commit.getChunksList().stream().map(ChunkExtents::getExtentsList).toList());
    }
    // A retry that has come this far at another version was applied before, and changes nothing.
    if (!commit.getRepeated() || commit.getKnownVersion() == inode.getDataVersion()) {
      ServedDataChecks.requireExpected(commit.getExpected(), inode, context);
    }
    CommitExtents.Builder planned =
        commit.toBuilder().clearIfVersion().clearExpected().setOrdered(context.ordersWrites(inode));
    for (ChunkExtents.Builder chunk : planned.getChunksBuilderList()) {
      resolveOrigins(chunk, session);
    }
    if (commit.getAppend()) {
      return AppendOperation.plan(planned, inode, context);
    }
    if (context.undoesLaterChange(inode, planned.build())) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    return commit.hasIfVersion() || commit.hasExpected()
        ? unlessChanged(inode, planned)
        : MutationPlan.of(id, Effect.newBuilder().setCommitExtents(planned));
  }

  /** Plans a commit that applies only to the data version that it was planned on. */
  static MutationPlan unlessChanged(Inode file, CommitExtents.Builder commit) {
    return unlessChanged(file, Effect.newBuilder().setCommitExtents(commit));
  }

  static MutationPlan unlessChanged(Inode file, Effect.Builder effect) {
    InodeId id = new InodeId(file.getId());
    SetAttributes.Builder condition =
        SetAttributes.newBuilder().setInode(id.value()).setBasedOn(file.getDataVersion());
    return MutationPlan.builder()
        .step(id, Effect.newBuilder().setSetAttributes(condition))
        .step(id, effect)
        .reply(id, null)
        .time(file.getCtime()) // so that the condition changes no timestamp
        .build();
  }

  private static void resolveOrigins(ChunkExtents.Builder chunk, int session)
      throws ErrorCodeException {
    long described = 0;
    for (int i = 0; i < chunk.getOriginsCount(); i++) {
      described += Integer.toUnsignedLong(chunk.getOrigins(i).getExtents());
      chunk.setOrigins(i, WriteOrder.inSession(chunk.getOrigins(i), session));
    }
    if (chunk.getOriginsCount() > 0 && described != chunk.getExtentsCount()) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "the origins do not match the extents");
    }
  }

  static void check(Extent extent) throws ErrorCodeException {
    boolean inChunk =
        extent.getChunkOffset() >= 0
            && extent.getLength() > 0
            && extent.getLength() <= ChunkLayout.CHUNK_BYTES - extent.getChunkOffset();
    boolean inSlice =
        extent.getSlice() == 0
            || (extent.getSliceOffset() >= 0
                && extent.getLength() <= extent.getSliceLength() - extent.getSliceOffset());
    if (!inChunk || !inSlice) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "an extent reaches beyond its chunk or slice");
    }
    if (extent.hasImported()) {
      ImportedDataChecks.check(extent);
    }
  }
}
