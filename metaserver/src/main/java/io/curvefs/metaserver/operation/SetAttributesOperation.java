package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.Cuts;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.slice.Layout;

/**
 * chmod(2), chown(2), truncate(2), utimensat(2), and setting the pool set of a file or directory.
 * The client's kernel checks permissions (default_permissions).
 */
final class SetAttributesOperation {
  private SetAttributesOperation() {}

  static Plan plan(SetAttributes set, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(set.getInode());
    Inode inode = Checks.inode(surroundings, id);
    if (inode.hasTrashed() && !surroundings.mayBeOpen(id)) { // reached through a stale cached name
      throw new RefusedException(Refusal.ENOENT);
    }
    if (set.hasBorn()) {
      Checks.same(inode, set.getBorn());
    }
    if (set.hasBasedOn() && set.getBasedOn() != inode.getDataVersion()) {
      throw new RefusedException(Refusal.CHANGED);
    }
    SetAttributes.Builder bounded = set.toBuilder().clearExtentsMax();
    if (set.hasLength()) {
      if (inode.getType() == FileType.DIRECTORY) {
        throw new RefusedException(Refusal.EISDIR);
      }
      if (inode.getType() != FileType.REGULAR || set.getLength() < 0) {
        throw new RefusedException(Refusal.EINVAL);
      }
      if (set.getLength() > Layout.FILE_BYTES_MAX) {
        throw new RefusedException(Refusal.EFBIG);
      }
      Checks.mayCut(inode);
      bounded.setExtentsMax(Cuts.EXTENTS_PER_STEP);
    }
    Checks.staged(set.getStagedList());
    if (set.hasPoolSet()) {
      checkPoolSet(set.getPoolSet(), inode, surroundings);
    }
    return Plan.of(id, Effect.newBuilder().setSetAttributes(bounded));
  }

  /**
   * Prepends the request's attribute changes, if any, to a commit's plan. The commit's own
   * timestamps take precedence.
   */
  static Plan with(MutateRequest request, Plan commit) throws RefusedException {
    if (!request.hasAttributes()) {
      return commit;
    }
    SetAttributes set = request.getAttributes();
    InodeId id = Checks.id(set.getInode());
    if (!id.equals(commit.replyInode()) || set.hasLength() || set.hasPoolSet()) {
      throw new RefusedException(Refusal.BAD_REQUEST, "these attributes do not go with a commit");
    }
    return commit.behind(
        new Plan.Step(id.partition(), Effect.newBuilder().setSetAttributes(set).build()));
  }

  private static void checkPoolSet(String poolSet, Inode inode, Surroundings surroundings)
      throws RefusedException {
    VolumeStorage volumes = surroundings.volumes();
    if (volumes == null) {
      throw new RefusedException(Refusal.EOPNOTSUPP);
    }
    boolean known =
        poolSet.isEmpty()
            || volumes.getVolumesList().stream()
                .anyMatch(volume -> volume.getPoolSet().equals(poolSet));
    boolean mayChange =
        inode.getType() == FileType.DIRECTORY
            || (inode.getType() == FileType.REGULAR && inode.getAllocated() == 0);
    if (!known || !mayChange) {
      throw new RefusedException(Refusal.EINVAL);
    }
  }
}
