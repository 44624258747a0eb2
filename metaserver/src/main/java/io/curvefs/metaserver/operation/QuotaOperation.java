package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.SetTrees;
import java.util.List;

/**
 * Sets or removes the quota of a directory tree or of an owner. Existing contents are charged to
 * the quota in the background, and mounts enforce it.
 */
final class QuotaOperation {
  private QuotaOperation() {}

  static MutationPlan plan(SetQuota set, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(set.getDirectory());
    OperationChecks.directory(context, id);
    if (set.getQuota().getBytesMax() < 0
        || set.getQuota().getInodesMax() < 0
        || set.getQuota().getSnapshotBytesMax() < 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (set.hasOwner()) {
      if (!id.equals(InodeId.ROOT)
          || !QuotaOwners.canBeLimited(set.getOwner())
          || set.getQuota().hasSnapshotBytesMax()) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      requireOwnerQuotas(context);
    }
    return MutationPlan.of(id, Effect.newBuilder().setSetQuota(set));
  }

  static MutationPlan plan(Recount recount, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(recount.getDirectory());
    if (recount.hasOwners()) {
      if (!recount.getOwners().getRestart()) { // only the leader proposes the steps
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      requireOwnerQuotas(context);
      return MutationPlan.builder().step(id, Effect.newBuilder().setRecount(recount)).build();
    }
    OperationChecks.directory(context, id);
    return MutationPlan.of(id, Effect.newBuilder().setRecount(recount.toBuilder().clearNumber()));
  }

  /** The coordinator has allowed them by now, so this server is about to learn the version. */
  private static void requireOwnerQuotas(MutationPlanningContext context)
      throws ErrorCodeException {
    if (!context.hasOwnerQuotas()) {
      throw new ErrorCodeException(ErrorCode.BUSY, "the format version is still being raised");
    }
  }

  /** Adds the step that charges an inode to the quotas of its destination directory. */
  static void inheritQuotas(MutationPlan.Builder plan, InodeId inode, Inode from, Inode directory) {
    List<Long> trees = directory.getExtras().getTreesList();
    if (!trees.isEmpty() || from.getExtras().getTreesCount() > 0) {
      plan.step(
          inode,
          Effect.newBuilder()
              .setSetTrees(SetTrees.newBuilder().setInode(inode.value()).addAllTrees(trees)));
    }
  }
}
