package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetRights;
import java.util.List;

/**
 * Sets ACLs (acl(5)) and file capabilities (capabilities(7)). The kernel on the mount's host checks
 * permissions.
 */
final class RightsOperation {
  /** The longest capability value on Linux is 24 bytes. */
  private static final int CAPABILITY_BYTES_MAX = 256;

  private RightsOperation() {}

  static Plan plan(SetRights set, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(set.getInode());
    Inode inode = Checks.inode(surroundings, id);
    for (ByteString acl : List.of(set.getAcl(), set.getDefaultAcl())) {
      if (!acl.isEmpty()) {
        Acl.checked(acl);
      }
    }
    if (!set.getDefaultAcl().isEmpty() && inode.getType() != FileType.DIRECTORY) {
      throw new RefusedException(Refusal.EACCES);
    }
    if (set.getCapability().size() > CAPABILITY_BYTES_MAX) {
      throw new RefusedException(Refusal.EINVAL);
    }
    return Plan.of(id, Effect.newBuilder().setSetRights(set));
  }
}
