package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.Acl;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetSecurityAttributes;
import java.util.List;

/**
 * Sets ACLs (acl(5)) and file capabilities (capabilities(7)). The kernel on the mount's host checks
 * permissions.
 */
final class SetAclOperation {
  /** The longest capability value on Linux is 24 bytes. */
  private static final int CAPABILITY_BYTES_MAX = 256;

  private SetAclOperation() {}

  static MutationPlan plan(SetSecurityAttributes set, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(set.getInode());
    check(set, OperationChecks.inode(context, id).getType());
    return MutationPlan.of(id, Effect.newBuilder().setSetSecurityAttributes(set));
  }

  static void check(SetSecurityAttributes set, FileType type) throws ErrorCodeException {
    for (ByteString acl : List.of(set.getAcl(), set.getDefaultAcl())) {
      if (!acl.isEmpty()) {
        Acl.checked(acl);
      }
    }
    if (!set.getDefaultAcl().isEmpty() && type != FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    if (set.getCapability().size() > CAPABILITY_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }
}
