package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Restore;
import io.curvefs.proto.RestoreInode;
import java.util.HashSet;
import java.util.Set;

/**
 * Restores inodes from the trash under their original names, into the original directory or another
 * one. All or nothing. A directory is restored empty; its removed contents are restored afterwards.
 */
final class RestoreFromTrashOperation {
  private static final int INODES_MAX = 1000;

  private RestoreFromTrashOperation() {}

  static MutationPlan plan(Restore restore, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireAtMost(INODES_MAX, restore.getInodesCount(), "inodes");
    InodeId parent = OperationChecks.id(restore.getParent());
    Inode directory = OperationChecks.directory(context, parent);
    MutationPlan.Builder plan = MutationPlan.builder().parent(parent);
    Set<ByteString> names = new HashSet<>();
    for (long id : restore.getInodesList()) {
      Inode inode = OperationChecks.inode(context, OperationChecks.id(id));
      if (!inode.hasTrashed()) {
        throw new ErrorCodeException(ErrorCode.ENOENT, "inode " + id + " is not in the trash");
      }
      ByteString name = inode.getTrashed().getName();
      if (!names.add(name) || context.dentry(parent, name) != null) {
        throw new ErrorCodeException(ErrorCode.EEXIST);
      }
      RestoreInode.Builder again = RestoreInode.newBuilder().setInode(id);
      if (inode.getType() == FileType.DIRECTORY) {
        again.setParent(parent.value());
      }
      plan.step(new InodeId(id), Effect.newBuilder().setRestoreInode(again))
          .insertDentry(parent, directory, name, id, inode.getType());
      QuotaOperation.inheritQuotas(plan, new InodeId(id), inode, directory);
    }
    return plan.build();
  }
}
