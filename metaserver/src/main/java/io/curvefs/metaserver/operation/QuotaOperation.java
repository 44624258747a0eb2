package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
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

  static Plan plan(SetQuota set, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(set.getDirectory());
    Checks.directory(surroundings, id);
    if (set.getQuota().getBytesMax() < 0 || set.getQuota().getInodesMax() < 0) {
      throw new RefusedException(Refusal.EINVAL);
    }
    return Plan.of(id, Effect.newBuilder().setSetQuota(set));
  }

  static Plan plan(Recount recount, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(recount.getDirectory());
    Checks.directory(surroundings, id);
    return Plan.of(id, Effect.newBuilder().setRecount(recount.toBuilder().clearNumber()));
  }

  /** Adds the step that charges an inode to the quotas of its destination directory. */
  static void enter(Plan.Builder plan, InodeId inode, Inode from, Inode directory) {
    List<Long> trees = directory.getExtras().getTreesList();
    if (!trees.isEmpty() || from.getExtras().getTreesCount() > 0) {
      plan.step(
          inode,
          Effect.newBuilder()
              .setSetTrees(SetTrees.newBuilder().setInode(inode.value()).addAllTrees(trees)));
    }
  }
}
