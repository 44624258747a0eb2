package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.Restore;
import io.curvefs.proto.RestoreInode;
import java.util.HashSet;
import java.util.Set;

/**
 * Restores inodes from the trash under their original names, into the original directory or another
 * one. All or nothing. A directory is restored empty; its removed contents are restored afterwards.
 */
final class RestoreOperation {
  private static final int INODES_MAX = 1000;

  private RestoreOperation() {}

  static Plan plan(Restore restore, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    if (restore.getInodesCount() > INODES_MAX) {
      throw new RefusedException(Refusal.BAD_REQUEST, "more than " + INODES_MAX + " inodes");
    }
    InodeId parent = Checks.id(restore.getParent());
    Inode directory = Checks.directory(surroundings, parent);
    Plan.Builder plan = Plan.builder().parent(parent);
    Set<ByteString> names = new HashSet<>();
    for (long id : restore.getInodesList()) {
      Inode inode = Checks.inode(surroundings, Checks.id(id));
      if (!inode.hasTrashed()) {
        throw new RefusedException(Refusal.ENOENT, "inode " + id + " is not in the trash");
      }
      ByteString name = inode.getTrashed().getName();
      if (!names.add(name) || surroundings.dentry(parent, name) != null) {
        throw new RefusedException(Refusal.EEXIST);
      }
      RestoreInode.Builder again = RestoreInode.newBuilder().setInode(id);
      if (inode.getType() == FileType.DIRECTORY) {
        again.setParent(parent.value());
      }
      plan.step(new InodeId(id), Effect.newBuilder().setRestoreInode(again))
          .step(
              parent,
              Effect.newBuilder()
                  .setInsertDentry(
                      InsertDentry.newBuilder()
                          .setParent(parent.value())
                          .setName(name)
                          .setChild(id)
                          .setType(inode.getType())
                          .addAllTrees(directory.getExtras().getTreesList())));
      QuotaOperation.enter(plan, new InodeId(id), inode, directory);
    }
    return plan.build();
  }
}
