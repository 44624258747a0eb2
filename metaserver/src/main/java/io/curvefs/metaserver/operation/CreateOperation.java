package io.curvefs.metaserver.operation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InodeVersionCalculator;
import io.curvefs.posix.Acl;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.Create;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.InsertInode;

/**
 * Creates an inode and its first directory entry: open(2) with O_CREAT, mknod(2), mkdir(2),
 * symlink(2). A file is created in its directory's partition, and a directory where {@link
 * DirectoryPlacement} puts it. If the parent has the set-group-ID bit, the new inode inherits its
 * group, and a new directory also inherits the bit (inode(7)).
 */
final class CreateOperation {
  private static final int SET_GROUP_ID = 02000;
  private static final int PERMISSION_BITS = 07777;
  private static final int ACCESS_BITS = 0777;

  /** PATH_MAX of Linux, without its NUL. */
  private static final int TARGET_BYTES_MAX = 4095;

  private CreateOperation() {}

  static MutationPlan plan(Create create, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireValidName(create.getName());
    checkType(create.getType(), create.getSymlinkTarget());
    InodeId parentId = OperationChecks.id(create.getParent());
    Inode parent = OperationChecks.directory(context, parentId);
    if (context.dentry(parentId, create.getName()) != null) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    MutationPlan.Builder plan = MutationPlan.builder().parent(parentId);
    return plan.replyValue(addSteps(plan, create, parent, context)).build();
  }

  /** Adds the steps that create an inode under a name that is free by then, and returns it. */
  @CanIgnoreReturnValue
  static Inode addSteps(
      MutationPlan.Builder plan, Create create, Inode parent, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId parentId = new InodeId(parent.getId());
    boolean directory = create.getType() == FileType.DIRECTORY;
    int partition =
        directory ? DirectoryPlacement.partition(create, parent, context) : parentId.partition();
    long id = context.newInode(partition);
    Inode inode = inode(create, parent, id, context);
    plan.step(
            partition, Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(inode)))
        .insertDentry(parentId, parent, create.getName(), id, create.getType());
    return inode;
  }

  static void checkType(FileType type, ByteString symlinkTarget) throws ErrorCodeException {
    switch (type) {
      case REGULAR, DIRECTORY, FIFO, SOCKET, CHARACTER_DEVICE, BLOCK_DEVICE -> {
        // no further checks
      }
      case SYMLINK -> {
        if (symlinkTarget.isEmpty()) {
          throw new ErrorCodeException(ErrorCode.ENOENT);
        }
        if (symlinkTarget.size() > TARGET_BYTES_MAX) {
          throw new ErrorCodeException(ErrorCode.ENAMETOOLONG);
        }
      }
      case FILE_TYPE_UNKNOWN, UNRECOGNIZED -> throw new ErrorCodeException(ErrorCode.EINVAL);
    }
  }

  private static Inode inode(
      Create create, Inode parent, long id, MutationPlanningContext context) {
    boolean directory = create.getType() == FileType.DIRECTORY;
    boolean inheritsGroup = (parent.getMode() & SET_GROUP_ID) != 0;
    int mode = create.getMode() & PERMISSION_BITS;
    Inode.Builder inode =
        Inode.newBuilder()
            .setId(id)
            .setType(create.getType())
            .setMode(directory && inheritsGroup ? mode | SET_GROUP_ID : mode)
            .setUid(create.getUid())
            .setGid(inheritsGroup ? parent.getGid() : create.getGid())
            .setNlink(directory ? 2 : 1)
            .setLength(create.getSymlinkTarget().size())
            .setAtime(context.time())
            .setMtime(context.time())
            .setCtime(context.time())
            .setRdev(create.getRdev())
            .setSymlinkTarget(create.getSymlinkTarget())
            .setVersion(InodeVersionCalculator.next(0, context.versionEpoch()))
            .setGeneration(context.versionEpoch());
    if (context.recordsBirth()) {
      inode.setBirthNanos(
          create.hasBirthNanos() ? create.getBirthNanos() : BirthTimes.nanos(context.time()));
    }
    if (directory) {
      inode.setParent(create.getParent());
    }
    if (directory || create.getType() == FileType.REGULAR) {
      inode.setPoolSet(parent.getPoolSet());
    }
    if (create.getType() == FileType.REGULAR) {
      inode.setDataVersion(InodeVersionCalculator.baseOfEpoch(context.versionEpoch()));
    }
    if (create.hasSnapshot()) {
      inode.getExtrasBuilder().setSnapshot(create.getSnapshot());
    }
    inherit(inode, parent.getExtras(), create.getMasked());
    return inode.build();
  }

  /**
   * Inherits the parent's quotas and default ACL. The default ACL overrides the umask; see acl(5).
   *
   * @param masked the mode bits that the umask cleared
   */
  private static void inherit(Inode.Builder inode, InodeExtras parent, int masked) {
    if (parent.getTreesCount() > 0) {
      inode.getExtrasBuilder().addAllTrees(parent.getTreesList());
    }
    if (parent.getDefaultAcl().isEmpty() || inode.getType() == FileType.SYMLINK) {
      return;
    }
    Acl acl = new Acl(parent.getDefaultAcl());
    inode.setMode((inode.getMode() | (masked & ACCESS_BITS)) & (acl.permissions() | ~ACCESS_BITS));
    if (!acl.isMinimal()) {
      inode.getExtrasBuilder().setAcl(acl.bytes());
    }
    if (inode.getType() == FileType.DIRECTORY) {
      inode.getExtrasBuilder().setDefaultAcl(acl.bytes());
    }
  }
}
