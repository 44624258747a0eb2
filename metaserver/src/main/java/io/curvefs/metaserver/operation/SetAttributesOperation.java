package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.PendingTruncations;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.KeepContent;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Trashed;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.slice.ChunkLayout;

/**
 * chmod(2), chown(2), truncate(2), utimensat(2), and setting the pool set of a file or directory.
 * The client's kernel checks permissions (default_permissions).
 */
final class SetAttributesOperation {
  private SetAttributesOperation() {}

  static MutationPlan plan(SetAttributes set, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(set.getInode());
    Inode inode = OperationChecks.inode(context, id);
    if (inode.hasTrashed() && !context.mayBeOpen(id) && set.getCloseRewrite() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT); // reached through a stale cached name
    }
    if (set.hasGeneration()) {
      OperationChecks.requireSameFile(inode, set.getGeneration());
    }
    if (set.hasBasedOn() && set.getBasedOn() != inode.getDataVersion()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    SetAttributes.Builder bounded = set.toBuilder().clearExtentsMax().clearDespitePending();
    if (set.hasLength()) {
      if (inode.getType() == FileType.DIRECTORY) {
        throw new ErrorCodeException(ErrorCode.EISDIR);
      }
      if (inode.getType() != FileType.REGULAR || set.getLength() < 0) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      if (set.getLength() > ChunkLayout.FILE_BYTES_MAX) {
        throw new ErrorCodeException(ErrorCode.EFBIG);
      }
      if (set.getLength() > 0 && !set.getDespitePending()) {
        PendingWriteOperation.requireUploaded(inode);
      }
      OperationChecks.requireTruncationSlot(inode);
      bounded.setExtentsMax(PendingTruncations.EXTENTS_PER_STEP);
    }
    bounded.setOrdered(set.hasLength() && context.ordersWrites(inode));
    OperationChecks.requireValidJournalBlocks(set.getStagedList());
    if ((set.hasWriteback() || set.hasTrashRetention()) && inode.getType() != FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (set.hasTrashRetention() && !context.hasTrashSettings()) {
      throw new ErrorCodeException(ErrorCode.BUSY); // the sender has seen the new format first
    }
    if (set.hasKeep()) {
      bounded.setKeep(keep(set, id, context));
    }
    if (set.hasPoolSet()) {
      checkPoolSet(set.getPoolSet(), inode, context);
    }
    return MutationPlan.of(id, Effect.newBuilder().setSetAttributes(bounded));
  }

  /**
   * Prepends the request's attribute changes, if any, to a commit's plan. The commit's own
   * timestamps take precedence.
   */
  static MutationPlan withAttributes(MutateRequest request, MutationPlan commit)
      throws ErrorCodeException {
    if (!request.hasAttributes()) {
      return commit;
    }
    SetAttributes set = request.getAttributes();
    InodeId id = OperationChecks.id(set.getInode());
    if (!id.equals(commit.replyInode())
        || set.hasLength()
        || set.hasKeep()
        || set.getOrdered()
        || set.hasPoolSet()
        || set.hasTrashRetention()
        || set.hasWriteback()) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "these attributes do not go with a commit");
    }
    return commit.withFirstStep(
        new MutationPlan.PartitionEffect(
            id.partition(), Effect.newBuilder().setSetAttributes(set).build()));
  }

  private static KeepContent.Builder keep(
      SetAttributes set, InodeId id, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    Trashed given = set.getKeep().getTrash();
    OperationChecks.requireLocal(context, id);
    OperationChecks.requireFileInBucket(context, id);
    OperationChecks.requireValidName(given.getName());
    Trashed trash = context.trash(OperationChecks.id(given.getParent()), given.getName());
    if (trash == null || !set.hasLength() || set.getLength() != 0) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "only a truncation to zero with write-back keeps the content");
    }
    return KeepContent.newBuilder()
        .setTrash(trash.toBuilder().setRewriting(given.getRewriting()))
        .setInode(context.newInode(id.partition()))
        .setGeneration(context.versionEpoch());
  }

  private static void checkPoolSet(String poolSet, Inode inode, MutationPlanningContext context)
      throws ErrorCodeException {
    VolumeStorage volumes = context.volumes();
    if (volumes == null) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    boolean known =
        poolSet.isEmpty()
            || volumes.getVolumesList().stream()
                .anyMatch(volume -> volume.getPoolSet().equals(poolSet));
    boolean mayChange =
        inode.getType() == FileType.DIRECTORY
            || (inode.getType() == FileType.REGULAR && inode.getAllocated() == 0);
    if (!known || !mayChange) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }
}
