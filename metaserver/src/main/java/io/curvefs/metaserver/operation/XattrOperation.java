package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.Effect;
import io.curvefs.proto.RemoveXattr;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.Xattr;
import java.util.ArrayList;
import java.util.List;

/**
 * setxattr(2) and removexattr(2). Whether the attribute exists is a condition of the effect.
 *
 * <p>Concurrent additions can exceed the limit on the number of attributes by a few.
 */
final class XattrOperation {
  /** XATTR_NAME_MAX and XATTR_SIZE_MAX of Linux. */
  private static final int NAME_BYTES_MAX = 255;

  private static final int VALUE_BYTES_MAX = 64 << 10;

  /** XATTR_LIST_MAX: all names, each with its terminating NUL. */
  private static final int NAMES_BYTES_MAX = 64 << 10;

  private XattrOperation() {}

  static MutationPlan plan(SetXattr set, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    check(set.getName(), set.getValue());
    InodeId id = OperationChecks.id(set.getInode());
    OperationChecks.inode(context, id);
    boolean exists = context.hasXattr(id, set.getName());
    if (exists && set.getMustBeNew()) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    if (!exists && set.getMustExist()) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    if (!exists && !fits(set.getName(), context.xattrNames(id))) {
      throw new ErrorCodeException(ErrorCode.ENOSPC); // listxattr could not return them all
    }
    return MutationPlan.of(id, Effect.newBuilder().setSetXattr(set));
  }

  static MutationPlan plan(RemoveXattr remove, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    checkName(remove.getName());
    InodeId id = OperationChecks.id(remove.getInode());
    OperationChecks.inode(context, id);
    if (!context.hasXattr(id, remove.getName())) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    return MutationPlan.of(id, Effect.newBuilder().setRemoveXattr(remove));
  }

  /**
   * Checks the xattr list limits. Concurrent additions may exceed the count limit; listings then
   * omit the excess names.
   */
  private static boolean fits(ByteString name, List<ByteString> others) {
    int bytes = others.stream().mapToInt(other -> other.size() + 1).sum();
    return others.size() < NamespaceRows.XATTRS_MAX && bytes + name.size() < NAMES_BYTES_MAX;
  }

  /** Validates xattrs that are set together on an inode that has the given names. */
  static void check(List<Xattr> xattrs, List<ByteString> existing) throws ErrorCodeException {
    List<ByteString> names = new ArrayList<>(existing);
    for (Xattr xattr : xattrs) {
      check(xattr.getName(), xattr.getValue());
      if (!names.contains(xattr.getName())) {
        if (!fits(xattr.getName(), names)) {
          throw new ErrorCodeException(ErrorCode.ENOSPC);
        }
        names.add(xattr.getName());
      }
    }
  }

  private static void check(ByteString name, ByteString value) throws ErrorCodeException {
    checkName(name);
    if (value.size() > VALUE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.E2BIG);
    }
  }

  private static void checkName(ByteString name) throws ErrorCodeException {
    if (name.isEmpty() || name.size() > NAME_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ERANGE);
    }
  }
}
