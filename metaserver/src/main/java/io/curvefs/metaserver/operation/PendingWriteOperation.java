package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.JournalCommitWatermarks;
import io.curvefs.proto.DiscardPending;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.PendingAge;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.PendingWrites;
import org.jspecify.annotations.Nullable;

/** Sets a pending mark at the fsync(2) or close(2) of a write-back file, or discards marks. */
final class PendingWriteOperation {
  /** Of a mark's host and mount point, which every response with the inode carries. */
  private static final int NAME_CHARS_MAX = 255;

  private PendingWriteOperation() {}

  static MutationPlan plan(MarkPending mark, int session, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(mark.getInode());
    Inode inode = file(id, context);
    if (mark.hasGeneration()) {
      OperationChecks.requireSameFile(inode, mark.getGeneration());
    }
    PendingWrite given = mark.getWrite();
    OperationChecks.requireValidLength(given.getLength());
    if (given.getWriter() == 0 || given.getSequence() <= 0) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "not a block of a journal");
    }
    MarkPending.Builder planned =
        mark.toBuilder().setOrdered(mark.getOrdered() || context.ordersWrites(inode));
    if (mark.getWrittenIn() == session) {
      planned.clearCheckedVersion();
    }
    if (!JournalCommitWatermarks.acceptsPendingMark(inode, planned.build())
        || (mark.hasServed() && !ServedDataChecks.areUntouched(mark.getServed(), inode, context))) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE, "inode " + id + " cannot take the mark: commit its blocks");
    }
    PendingWrite.Builder write =
        PendingWrite.newBuilder()
            .setWriter(given.getWriter())
            .setSequence(given.getSequence())
            .setLength(given.getLength())
            .setAppended(given.getAppended())
            .setEndsLine(given.getEndsLine())
            .setSession(session)
            .setHost(shortened(given.getHost()))
            .setMountPoint(shortened(given.getMountPoint()))
            .setAge(
                PendingAge.newBuilder()
                    .setTime(context.serverMillis())
                    .setPriorVersion(inode.getDataVersion()));
    planned.setWrite(write).clearWritten().clearWrittenExactly().clearServed();
    if (!context.countsMarkedAppends()) {
      planned.clearAppends();
    }
    Effect.Builder effect = Effect.newBuilder().setMarkPending(planned);
    return mark.hasServed()
        ? CommitObjectDataOperation.unlessChanged(inode, effect)
        : MutationPlan.of(id, effect);
  }

  static MutationPlan plan(DiscardPending discard, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(discard.getInode());
    file(id, context);
    OperationChecks.requireAtMost(PendingWrites.MAX, discard.getWritersCount(), "writers");
    return MutationPlan.of(id, Effect.newBuilder().setDiscardPending(discard));
  }

  private static Inode file(InodeId id, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireLocal(context, id);
    requireEnabled(context);
    OperationChecks.requireFileInBucket(context, id);
    return OperationChecks.inode(context, id);
  }

  private static String shortened(String name) {
    return name.substring(0, Math.min(name.length(), NAME_CHARS_MAX));
  }

  private static void requireEnabled(MutationPlanningContext context) throws ErrorCodeException {
    if (!context.mayHavePendingWrites()) {
      throw new ErrorCodeException(
          ErrorCode.WRONG_STATE, "write-back is not enabled in this file system yet");
    }
  }

  /**
   * Rejects an operation that needs all of a file's data. This need not be a precondition: a mark
   * that is set after the plan belongs to an fsync that is concurrent with the operation.
   */
  static void requireUploaded(@Nullable Inode file) throws ErrorCodeException {
    if (file != null && file.getPendingCount() > 0) {
      throw new ErrorCodeException(
          ErrorCode.UPLOAD_PENDING,
          "the mount %s has not uploaded all data of inode %d yet: try again later"
              .formatted(PendingWrites.location(file.getPending(0)), file.getId()));
    }
  }

  /** Checks a file that a batch creates. It may only have {@link PendingWrites#withLostMark}. */
  static void checkCopy(Inode copy, MutationPlanningContext context) throws ErrorCodeException {
    if (copy.getPendingCount() == 0) {
      return;
    }
    if (context.isSnapshotJob() || !copy.equals(PendingWrites.withLostMark(copy))) {
      requireUploaded(copy);
    }
    OperationChecks.requireValidLength(copy.getPending(0).getLength());
    requireEnabled(context);
  }
}
