package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.InsertEntries;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.RemoveDirectory;
import io.curvefs.proto.Reparent;
import io.curvefs.proto.ReplaceDentry;

/**
 * Applies effects to directory entries, and updates the directory's entry count, link count and
 * timestamps with them.
 */
record DirectoryEffectApplier(
    WriteSet rows,
    int fileSystem,
    InodeRowUpdater inodes,
    TrashTable trash,
    QuotaEffectApplier quotas,
    TransactionLocks.LockCheck locks) {
  void insert(InsertDentry insert) throws StalePlanException {
    Inode.Builder parent = unlockedDirectory(insert.getParent());
    if (inodes.namespace().dentry(new InodeId(insert.getParent()), insert.getName()) != null) {
      throw StalePlanException.conflict("the name is taken");
    }
    put(insert.getParent(), insert.getName(), insert.getChild(), insert.getType());
    quotas.onEntryAdded(parent, insert.getTreesList());
    touch(parent, 1, links(insert.getType()));
  }

  /** Inserts the names of a batch, and returns the directory. */
  InodeOrBuilder insert(InsertEntries insert) throws StalePlanException {
    Inode.Builder parent = unlockedDirectory(insert.getParent());
    boolean mayBeLocked = locks.isAnyEntryBlocked(rows, fileSystem, insert.getParent());
    long child = insert.getFirstInode();
    for (NewEntry entry : insert.getEntriesList()) {
      byte[] key = RowKeys.dentry(fileSystem, insert.getParent(), entry.getName().toByteArray());
      if (mayBeLocked && locks.isBlocked(rows, key)) {
        throw StalePlanException.locked();
      }
      if (parent.getEntries() > 0 && rows.get(key) != null) {
        throw StalePlanException.conflict("the name is taken");
      }
      rows.put(key, Dentry.newBuilder().setChild(child++).setType(entry.getInode().getType()));
    }
    quotas.onEntryAdded(parent, insert.getTreesList());
    touch(parent, insert.getEntriesCount(), 0);
    return parent;
  }

  void remove(RemoveDentry remove) throws StalePlanException {
    Inode.Builder parent = unlockedDirectory(remove.getParent());
    require(remove.getParent(), remove.getName(), remove.getChild());
    rows.delete(RowKeys.dentry(fileSystem, remove.getParent(), remove.getName().toByteArray()));
    touch(parent, -1, -links(remove.getType()));
  }

  void replace(ReplaceDentry replace) throws StalePlanException {
    Inode.Builder parent = unlockedDirectory(replace.getParent());
    require(replace.getParent(), replace.getName(), replace.getOldChild());
    put(replace.getParent(), replace.getName(), replace.getChild(), replace.getType());
    quotas.onEntryAdded(parent, replace.getTreesList());
    touch(parent, 0, links(replace.getType()) - links(replace.getOldType()));
  }

  void removeDirectory(RemoveDirectory remove) throws StalePlanException {
    Inode.Builder directory = inodes.existingDirectory(remove.getInode());
    if (directory.getEntries() != 0) {
      throw StalePlanException.conflict("not empty");
    }
    if (locks.isAnyEntryBlocked(rows, fileSystem, remove.getInode())) {
      throw StalePlanException.locked();
    }
    if (remove.hasTrash()) {
      trash.add(directory, remove.getTrash());
    } else {
      inodes.remove(directory.build());
    }
  }

  void reparent(Reparent reparent) throws StalePlanException {
    Inode.Builder directory = inodes.existingDirectory(reparent.getInode());
    if (directory.getParent() != reparent.getOldParent()) {
      throw StalePlanException.conflict("moved meanwhile");
    }
    inodes.writeChanged(directory.setParent(reparent.getParent()));
  }

  /**
   * Returns a directory whose entries may be changed, which requires that no transaction is
   * removing or moving it.
   */
  private Inode.Builder unlockedDirectory(long id) throws StalePlanException {
    if (locks.isBlocked(rows, RowKeys.inode(fileSystem, id))) {
      throw StalePlanException.locked();
    }
    return inodes.existingDirectory(id);
  }

  private void require(long parent, ByteString name, long child) throws StalePlanException {
    Dentry dentry = inodes.namespace().dentry(new InodeId(parent), name);
    if (dentry == null || dentry.getChild() != child) {
      throw StalePlanException.conflict("the name is another's");
    }
  }

  private void put(long parent, ByteString name, long child, FileType type) {
    rows.put(
        RowKeys.dentry(fileSystem, parent, name.toByteArray()),
        Dentry.newBuilder().setChild(child).setType(type));
  }

  private void touch(Inode.Builder directory, int entries, int links) throws StalePlanException {
    inodes.writeChanged(
        directory
            .setEntries(directory.getEntries() + entries)
            .setNlink(directory.getNlink() + links)
            .setMtime(inodes.time()));
  }

  /** A child directory's ".." is a link to its parent. */
  private static int links(FileType type) {
    return type == FileType.DIRECTORY ? 1 : 0;
  }
}
