package io.curvefs.metaserver.state;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.SetTrees;
import java.util.ArrayList;
import java.util.List;

/**
 * Applies effects that change which quotas an inode is charged to: those of its directory, plus its
 * own. Invariant: a directory with a child that violates this has a recount row. The effects have
 * no preconditions that can fail, so a transaction can include them without locking.
 */
record QuotaEffectApplier(WriteSet rows, int fileSystem, InodeRowUpdater inodes) {
  void setQuota(SetQuota set) throws StalePlanException {
    Inode.Builder directory = inodes.existingDirectory(set.getDirectory());
    if (set.hasOwner()) {
      OwnerQuotaRows.setLimit(rows, fileSystem, set);
      return;
    }
    InodeExtras.Builder extras = directory.getExtrasBuilder().clearQuota();
    if (set.hasQuota()) {
      extras.setQuota(set.getQuota());
    }
    updateTrees(
        directory,
        extras.getTreesList().stream().filter(tree -> tree != set.getDirectory()).toList());
    inodes.writeKeepingCtime(directory);
  }

  void setTrees(SetTrees set) throws StalePlanException {
    Inode found = inodes.namespace().inode(new InodeId(set.getInode()));
    if (found != null && isAtExpectedLocation(found, set)) {
      Inode.Builder inode = found.toBuilder();
      boolean hasLearned = set.hasLink() && LinkLists.learn(inode, set.getLink());
      if (updateTrees(inode, set.getTreesList()) || hasLearned) {
        inodes.writeKeepingCtime(inode);
      }
    }
  }

  private boolean isAtExpectedLocation(Inode inode, SetTrees set) {
    if (set.getParent() == 0) {
      return true;
    }
    if (inode.getType() == FileType.DIRECTORY) {
      return inode.getParent() == set.getParent();
    }
    if (set.getName().isEmpty()) {
      return set.getVersion() == 0 || set.getVersion() == inode.getVersion();
    }
    Dentry dentry = inodes.namespace().dentry(new InodeId(set.getParent()), set.getName());
    return dentry != null && dentry.getChild() == inode.getId();
  }

  /** Sets the inode's quota trees and returns whether they changed. */
  @CanIgnoreReturnValue
  private boolean updateTrees(Inode.Builder inode, List<Long> above) {
    List<Long> trees = new ArrayList<>(above);
    // left over from when it was an ancestor of its current parent
    trees.remove(Long.valueOf(inode.getId()));
    if (inode.getExtras().hasQuota()) {
      trees.add(inode.getId());
    }
    if (trees.equals(inode.getExtras().getTreesList())) {
      return false;
    }
    inode.getExtrasBuilder().clearTrees().addAllTrees(trees);
    if (inode.getEntries() > 0) {
      recount(inode.getId());
    }
    return true;
  }

  /**
   * Schedules a recount if an entry was added by a plan that assumed different quota trees for the
   * directory.
   */
  void onEntryAdded(Inode.Builder directory, List<Long> trees) {
    if (!trees.equals(directory.getExtras().getTreesList())) {
      recount(directory.getId());
    }
  }

  void recount(Recount recount) {
    byte[] key = RowKeys.recount(fileSystem, recount.getDirectory());
    if (recount.getOwners().getRestart()) {
      OwnerQuotaRows.restart(rows, fileSystem);
    } else if (recount.hasOwners()) {
      int partition = new InodeId(recount.getDirectory()).partition();
      OwnerQuotaRows.countNext(rows, fileSystem, partition, recount.getOwners().getInodesMax());
    } else if (recount.getNumber() == 0) {
      recount(recount.getDirectory());
    } else if (recount.equals(rows.get(key, Recount.parser()))) {
      rows.delete(key);
    }
  }

  void recount(long inode) {
    rows.put(
        RowKeys.recount(fileSystem, inode),
        Recount.newBuilder().setDirectory(inode).setNumber(inodes.logIndex()));
  }
}
