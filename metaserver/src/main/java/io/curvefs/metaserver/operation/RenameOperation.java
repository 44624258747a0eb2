package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.Rename;
import java.util.List;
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
  static Plan plan(Rename rename, boolean mayReplace, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    Checks.name(rename.getNewName());
    InodeId from = Checks.id(rename.getParent());
    InodeId to = Checks.id(rename.getNewParent());
    Inode left = Checks.directory(surroundings, from);
    Dentry moved = Checks.dentry(surroundings, from, rename.getName());
    InodeId child = Checks.id(moved.getChild());
    Inode entered = Checks.directory(surroundings, to);
    Dentry target = surroundings.dentry(to, rename.getNewName());
    if (target != null && !mayReplace) {
      throw new RefusedException(Refusal.EEXIST);
    }
    if (target != null && target.getChild() == moved.getChild()) {
      return Plan.nothing(child, from); // two hard links to the same file: both remain
    }
    if (!mayMove(surroundings, moved, from, to)) {
      return Plan.onceLocked();
    }
    if (target != null) {
      checkReplaceable(surroundings, moved.getType() == FileType.DIRECTORY, target);
    }
    Plan.Builder plan = Plan.builder().reply(child, null).parent(from);
    plan.step(
        from,
        Effect.newBuilder()
            .setRemoveDentry(
                RemoveDentry.newBuilder()
                    .setParent(from.value())
                    .setName(rename.getName())
                    .setChild(child.value())
                    .setType(moved.getType())));
    put(plan, entered, rename.getNewName(), moved, target);
    if (target != null) {
      InodeId replaced = Checks.id(target.getChild());
      Removal removal = new Removal(replaced, to, rename.getNewName());
      plan.step(
          replaced,
          target.getType() == FileType.DIRECTORY
              ? removal.ofDirectory(surroundings)
              : removal.ofFile(surroundings));
    }
    move(plan, moved, left, entered);
    return plan.build();
  }

  /**
   * renameat2(2) with RENAME_EXCHANGE. Atomic: neither name is ever missing, and the two never
   * refer to the same inode.
   */
  static Plan exchange(Rename rename, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId from = Checks.id(rename.getParent());
    InodeId to = Checks.id(rename.getNewParent());
    Inode here = Checks.directory(surroundings, from);
    Dentry one = Checks.dentry(surroundings, from, rename.getName());
    Inode there = Checks.directory(surroundings, to);
    Dentry other = Checks.dentry(surroundings, to, rename.getNewName());
    if (one.getChild() == other.getChild()) {
      return Plan.nothing(Checks.id(one.getChild()), from);
    }
    if (!mayMove(surroundings, one, from, to) || !mayMove(surroundings, other, to, from)) {
      return Plan.onceLocked();
    }
    Plan.Builder plan = Plan.builder().parent(from);
    put(plan, there, rename.getNewName(), one, other);
    put(plan, here, rename.getName(), other, one);
    move(plan, one, here, there);
    move(plan, other, there, here);
    return plan.build();
  }

  /**
   * Checks that the move creates no cycle. Returns false if the check requires the rename lock and
   * it is not held.
   */
  private static boolean mayMove(Surroundings surroundings, Dentry moved, InodeId from, InodeId to)
      throws RefusedException, CannotPlanYetException {
    if (moved.getType() != FileType.DIRECTORY || from.equals(to)) {
      return true;
    }
    if (!surroundings.holdsRenameLock()) {
      return false;
    }
    checkNotBelow(surroundings, Checks.id(moved.getChild()), to);
    return true;
  }

  /**
   * Adds the step that inserts or replaces the destination entry.
   *
   * @param target the existing entry with that name, or null if none
   */
  private static void put(
      Plan.Builder plan, Inode directory, ByteString name, Dentry moved, @Nullable Dentry target) {
    Effect.Builder effect = Effect.newBuilder();
    List<Long> trees = directory.getExtras().getTreesList();
    if (target == null) {
      effect
          .getInsertDentryBuilder()
          .setParent(directory.getId())
          .setName(name)
          .setChild(moved.getChild())
          .setType(moved.getType())
          .addAllTrees(trees);
    } else {
      effect
          .getReplaceDentryBuilder()
          .setParent(directory.getId())
          .setName(name)
          .setOldChild(target.getChild())
          .setOldType(target.getType())
          .setChild(moved.getChild())
          .setType(moved.getType())
          .addAllTrees(trees);
    }
    plan.step(new InodeId(directory.getId()), effect);
  }

  /**
   * Adds the steps that update the moved inode. It may be charged to quotas that its directory no
   * longer has, or does not have yet. A ChangeLinks effect with delta 0 removes it from all quotas,
   * in a form that older metaservers understand. That effect is skipped for a directory that moves
   * under a quota, because it would trigger a recount.
   */
  private static void move(Plan.Builder plan, Dentry moved, Inode from, Inode to) {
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
      plan.step(
          child,
          Effect.newBuilder().setChangeLinks(ChangeLinks.newBuilder().setInode(child.value())));
    }
    QuotaOperation.enter(plan, child, from, to);
  }

  private static void checkReplaceable(Surroundings surroundings, boolean directory, Dentry target)
      throws RefusedException, CannotPlanYetException {
    boolean targetDirectory = target.getType() == FileType.DIRECTORY;
    if (directory && !targetDirectory) {
      throw new RefusedException(Refusal.ENOTDIR);
    }
    if (!directory && targetDirectory) {
      throw new RefusedException(Refusal.EISDIR);
    }
    if (targetDirectory
        && Checks.inode(surroundings, Checks.id(target.getChild())).getEntries() != 0) {
      throw new RefusedException(Refusal.ENOTEMPTY);
    }
  }

  private static void checkNotBelow(Surroundings surroundings, InodeId moved, InodeId newParent)
      throws RefusedException, CannotPlanYetException {
    InodeId at = newParent;
    for (int depth = 0; !at.equals(InodeId.ROOT); depth++) {
      if (at.equals(moved)) {
        throw new RefusedException(Refusal.EINVAL);
      }
      if (depth == DEPTH_MAX) {
        throw new IllegalStateException("no path from directory " + newParent + " to the root");
      }
      at = Checks.id(Checks.inode(surroundings, at).getParent());
    }
  }
}
