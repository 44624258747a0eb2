package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.JournalMarks;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.slice.Layout;

/**
 * Commits data uploaded to the object store, making it part of its file. This completes write(2) at
 * fsync or close. Fails with CHANGED for write-back journal blocks that were already committed or
 * dropped, so that a commit whose response was lost is not applied twice. A commit retried in
 * another session also fails with CHANGED if it might undo later changes.
 */
final class CommitOperation {
  private CommitOperation() {}

  static Plan plan(CommitExtents commit, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(commit.getInode());
    Inode inode = Checks.inode(surroundings, id);
    if (commit.hasBorn()) {
      Checks.same(inode, commit.getBorn());
    }
    if (inode.getType() != FileType.REGULAR) {
      throw new RefusedException(Refusal.EINVAL);
    }
    if (surroundings.volumes() != null) {
      throw new RefusedException(Refusal.BAD_REQUEST, "files of this file system are on volumes");
    }
    if (commit.getLength() < 0 || commit.getLength() > Layout.FILE_BYTES_MAX) {
      throw new RefusedException(Refusal.EFBIG);
    }
    Checks.staged(commit.getStagedList());
    if (JournalMarks.areDone(inode.getJournalMarksList(), commit.getStagedList())
        || (commit.getRepeated() && !surroundings.mayRepeat(inode, commit))) {
      throw new RefusedException(Refusal.CHANGED);
    }
    for (ChunkExtents chunk : commit.getChunksList()) {
      for (Extent extent : chunk.getExtentsList()) {
        check(extent);
      }
    }
    return Plan.of(id, Effect.newBuilder().setCommitExtents(commit));
  }

  static void check(Extent extent) throws RefusedException {
    boolean inChunk =
        extent.getChunkOffset() >= 0
            && extent.getLength() > 0
            && extent.getLength() <= Layout.CHUNK_BYTES - extent.getChunkOffset();
    boolean inSlice =
        extent.getSlice() == 0
            || (extent.getSliceOffset() >= 0
                && extent.getLength() <= extent.getSliceLength() - extent.getSliceOffset());
    if (!inChunk || !inSlice) {
      throw new RefusedException(
          Refusal.BAD_REQUEST, "an extent reaches beyond its chunk or slice");
    }
  }
}
