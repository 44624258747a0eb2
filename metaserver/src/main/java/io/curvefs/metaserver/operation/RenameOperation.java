package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.LinkLists;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Create;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Rename;
import io.curvefs.proto.ReplaceDentry;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * rename(2). Atomic: the new name always refers to either the replaced file or the moved one. A
 * directory must not become its own descendant, so no other directory of the file system may change
 * its parent while that is checked and the move is applied.
 */
final class RenameOperation {
  /** Deeper trees cannot be reached by any path; a longer chain is a loop. */
  private static final int DEPTH_MAX = 100_000;

  private RenameOperation() {}

  /**
   * Plans a rename.
   *
   * @param mayReplace whether the new name may already exist; false behaves like renameat2(2) with
   *     RENAME_NOREPLACE
   */
  static MutationPlan plan(Rename rename, boolean mayReplace, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireValidName(rename.getNewName());
    InodeId from = OperationChecks.id(rename.getParent());
    InodeId to = OperationChecks.id(rename.getNewParent());
    Inode sourceDirectory = OperationChecks.directory(context, from);
    Dentry moved = OperationChecks.dentry(context, from, rename.getName());
    InodeId child = OperationChecks.id(moved.getChild());
    Inode targetDirectory = OperationChecks.directory(context, to);
    Dentry target = context.dentry(to, rename.getNewName());
    if (target != null && !mayReplace) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    if (target != null && target.getChild() == moved.getChild()) {
      return MutationPlan.noOp(child, from); // two hard links to the same file: both remain
    }
    if (!mayMove(context, moved, from, to)) {
      return MutationPlan.retryWithRenameLock();
    }
    if (target != null) {
      checkReplaceable(
          context, moved.getType() == FileType.DIRECTORY, to, rename.getNewName(), target);
    }
    MutationPlan.Builder plan = MutationPlan.builder().reply(child, null).parent(from);
    plan.removeDentry(from, rename.getName(), moved);
    if (rename.hasWhiteout()) {
      CreateOperation.addSteps(plan, whiteout(rename), sourceDirectory, context);
    }
    put(plan, targetDirectory, rename.getNewName(), moved, target);
    if (target != null) {
      InodeId replaced = OperationChecks.id(target.getChild());
      InodeRemovalEffects removal = new InodeRemovalEffects(replaced, to, rename.getNewName());
      plan.step(
          replaced,
          target.getType() == FileType.DIRECTORY
              ? removal.ofDirectory(context)
              : removal.ofFile(context));
    }
    move(
        plan,
        moved,
        sourceDirectory,
        rename.getName(),
        targetDirectory,
        rename.getNewName(),
        context);
    return plan.build();
  }

  /** What RENAME_WHITEOUT leaves under the old name: a device 0:0 without permissions. */
  private static Create whiteout(Rename rename) {
    return Create.newBuilder()
        .setParent(rename.getParent())
        .setName(rename.getName())
        .setType(FileType.CHARACTER_DEVICE)
        .setUid(rename.getWhiteout().getUid())
        .setGid(rename.getWhiteout().getGid())
        .build();
  }

  /**
   * renameat2(2) with RENAME_EXCHANGE. Atomic: neither name is ever missing, and the two never
   * refer to the same inode.
   */
  static MutationPlan exchange(Rename rename, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId from = OperationChecks.id(rename.getParent());
    InodeId to = OperationChecks.id(rename.getNewParent());
    Inode here = OperationChecks.directory(context, from);
    Dentry one = OperationChecks.dentry(context, from, rename.getName());
    Inode there = OperationChecks.directory(context, to);
    Dentry other = OperationChecks.dentry(context, to, rename.getNewName());
    if (one.getChild() == other.getChild()) {
      return MutationPlan.noOp(OperationChecks.id(one.getChild()), from);
    }
    if (!mayMove(context, one, from, to) || !mayMove(context, other, to, from)) {
      return MutationPlan.retryWithRenameLock();
    }
    MutationPlan.Builder plan = MutationPlan.builder().parent(from);
    put(plan, there, rename.getNewName(), one, other);
    put(plan, here, rename.getName(), other, one);
    move(plan, one, here, rename.getName(), there, rename.getNewName(), context);
    move(plan, other, there, rename.getNewName(), here, rename.getName(), context);
    return plan.build();
  }

  /**
   * Checks that the move creates no cycle. Returns false if the check requires the rename lock and
   * it is not held.
   */
  private static boolean mayMove(
      MutationPlanningContext context, Dentry moved, InodeId from, InodeId to)
      throws ErrorCodeException, CannotPlanYetException {
    if (moved.getType() != FileType.DIRECTORY || from.equals(to)) {
      return true;
    }
    if (!context.holdsRenameLock()) {
      return false;
    }
    checkNotBelow(context, Set.of(OperationChecks.id(moved.getChild())), to);
    return true;
  }

  /**
   * Adds the step that inserts or replaces the destination entry.
   *
   * @param target the existing entry with that name, or null if none
   */
  static void put(
      MutationPlan.Builder plan,
      Inode directory,
      ByteString name,
      Dentry moved,
      @Nullable Dentry target) {
    InodeId parent = new InodeId(directory.getId());
    if (target == null) {
      plan.insertDentry(parent, directory, name, moved.getChild(), moved.getType());
      return;
    }
    ReplaceDentry.Builder replace =
        ReplaceDentry.newBuilder()
            .setParent(directory.getId())
            .setName(name)
            .setOldChild(target.getChild())
            .setOldType(target.getType())
            .setChild(moved.getChild())
            .setType(moved.getType())
            .addAllTrees(directory.getExtras().getTreesList());
    plan.step(parent, Effect.newBuilder().setReplaceDentry(replace));
  }

  /**
   * Adds the steps that update the moved inode. It may be charged to quotas that its directory no
   * longer has, or does not have yet. A ChangeLinks effect with delta 0 removes it from all quotas.
   * That effect is skipped for a directory that moves under a quota, because it would trigger a
   * recount.
   */
  static void move(
      MutationPlan.Builder plan,
      Dentry moved,
      Inode from,
      ByteString name,
      Inode to,
      ByteString newName,
      MutationPlanningContext context) {
    InodeId child = new InodeId(moved.getChild());
    boolean isDirectory = moved.getType() == FileType.DIRECTORY;
    boolean getsTrees = to.getExtras().getTreesCount() > 0;
    if (isDirectory && (getsTrees || from.getId() != to.getId())) {
      Effect.Builder effect = Effect.newBuilder();
      effect
          .getReparentBuilder()
          .setInode(child.value())
          .setOldParent(from.getId())
          .setParent(to.getId());
      plan.step(child, effect);
    }
    if (!isDirectory || !getsTrees) {
      ChangeLinks.Builder change = ChangeLinks.newBuilder().setInode(child.value());
      if (!isDirectory) {
        change.setRemoved(LinkLists.link(from.getId(), name));
        change.setAdded(LinkLists.link(to.getId(), newName));
      }
      plan.step(child, Effect.newBuilder().setChangeLinks(change));
    }
    QuotaOperation.inheritQuotas(plan, child, from, to);
  }

  private static void checkReplaceable(
      MutationPlanningContext context,
      boolean directory,
      InodeId parent,
      ByteString name,
      Dentry target)
      throws ErrorCodeException, CannotPlanYetException {
    boolean targetDirectory = target.getType() == FileType.DIRECTORY;
    if (directory && !targetDirectory) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (!directory && targetDirectory) {
      throw new ErrorCodeException(ErrorCode.EISDIR);
    }
    if (targetDirectory) {
      OperationChecks.requireEmptyDirectory(context, parent, name, target);
    }
  }

  /**
   * A deposed leader may have lost the rename lock, and then sees a loop that never existed. That
   * is a refusal like any other, which is sent only after the leadership is confirmed.
   */
  static void checkNotBelow(MutationPlanningContext context, Set<InodeId> moved, InodeId newParent)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId at = newParent;
    for (int depth = 0; !at.equals(InodeId.ROOT); depth++) {
      if (moved.contains(at)) {
        throw new ErrorCodeException(ErrorCode.EINVAL);
      }
      if (depth == DEPTH_MAX) {
        throw new ErrorCodeException(
            ErrorCode.ELOOP, "no path from directory " + newParent + " to the root");
      }
      at = OperationChecks.id(OperationChecks.inode(context, at).getParent());
    }
  }
}
