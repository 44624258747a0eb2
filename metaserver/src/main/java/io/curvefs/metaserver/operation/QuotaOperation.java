package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.SetTrees;
import java.util.List;

/**
 * Sets or removes the quota of a directory tree. Existing contents are charged to the quota in the
 * background, and mounts enforce it.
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
    return MutationPlan.of(id, Effect.newBuilder().setSetQuota(set));
  }

  static MutationPlan plan(Recount recount, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(recount.getDirectory());
    OperationChecks.directory(context, id);
    return MutationPlan.of(id, Effect.newBuilder().setRecount(recount.toBuilder().clearNumber()));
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
