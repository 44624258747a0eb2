package io.curvefs.metaserver.partition;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.Keys;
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
 * Effects on which quotas an inode counts for: those of its directory, and its own. Invariant: a
 * directory that has something of which that is not so has a recount row. None has a condition that
 * fails, so that they can go with a transaction without locking anything.
 */
final class QuotaEffects {
  private final WriteSet rows;
  private final int fileSystem;
  private final InodeTable inodes;
  private final long logIndex;
  private final Namespace namespace;

  QuotaEffects(WriteSet rows, int fileSystem, InodeTable inodes, long logIndex) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.inodes = inodes;
    this.logIndex = logIndex;
    this.namespace = new Namespace(rows, fileSystem);
  }

  void setQuota(SetQuota set) throws ConditionFailedException {
    Inode.Builder directory = inodes.existingDirectory(set.getDirectory());
    InodeExtras.Builder extras = directory.getExtrasBuilder().clearQuota();
    if (set.hasQuota()) {
      extras.setQuota(set.getQuota());
    }
    move(
        directory,
        extras.getTreesList().stream().filter(tree -> tree != set.getDirectory()).toList());
    inodes.changedQuietly(directory);
  }

  void setTrees(SetTrees set) throws ConditionFailedException {
    Inode found = namespace.inode(new InodeId(set.getInode()));
    if (found != null && isWhereItWasSeen(found, set)) {
      Inode.Builder inode = found.toBuilder();
      if (move(inode, set.getTreesList())) {
        inodes.changedQuietly(inode);
      }
    }
  }

  private boolean isWhereItWasSeen(Inode inode, SetTrees set) {
    if (set.getParent() == 0) {
      return true;
    }
    if (inode.getType() == FileType.DIRECTORY) {
      return inode.getParent() == set.getParent();
    }
    if (set.getName().isEmpty()) {
      return set.getVersion() == 0 || set.getVersion() == inode.getVersion();
    }
    Dentry dentry = namespace.dentry(new InodeId(set.getParent()), set.getName());
    return dentry != null && dentry.getChild() == inode.getId();
  }

  /** Says whether its trees are others now. */
  @CanIgnoreReturnValue
  private boolean move(Inode.Builder inode, List<Long> above) {
    List<Long> trees = new ArrayList<>(above);
    trees.remove(Long.valueOf(inode.getId())); // of a time when it lay above its directory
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

  /** A name has come into a directory, by a plan that took these for its trees. */
  void entered(Inode.Builder directory, List<Long> trees) {
    if (!trees.equals(directory.getExtras().getTreesList())) {
      recount(directory.getId());
    }
  }

  void recount(Recount recount) {
    byte[] key = Keys.recount(fileSystem, recount.getDirectory());
    if (recount.getNumber() == 0) {
      recount(recount.getDirectory());
    } else if (recount.equals(rows.get(key, Recount.parser()))) {
      rows.delete(key);
    }
  }

  private void recount(long directory) {
    rows.put(
        Keys.recount(fileSystem, directory),
        Recount.newBuilder().setDirectory(directory).setNumber(logIndex));
  }
}
