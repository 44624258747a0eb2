package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.Acl;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.RemoveXattr;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetTrees;
import io.curvefs.proto.SetXattr;
import io.curvefs.slice.ImportedFiles;
import java.util.List;

/** Applies effects to an inode's existence, link count and extended attributes. */
record InodeEffectApplier(WriteSet rows, int fileSystem, InodeRowUpdater inodes, TrashTable trash) {
  private static final int PERMISSIONS = 0777;
  private static final int SETGID = 02000;
  private static final byte[] EMPTY_VALUE = new byte[0];

  void insert(InsertInode insert) throws StalePlanException {
    inodes.insert(List.of(insert.getInode()));
  }

  /**
   * Applies the effect.
   *
   * @param isPrepared whether a transaction has already checked it. Its lock does not hold back
   *     writes, which are then ordered after the unlink.
   */
  void changeLinks(ChangeLinks change, boolean isPrepared) throws StalePlanException {
    Inode.Builder inode = inodes.existing(change.getInode());
    if (change.hasIfImported()
        && !isPrepared
        && !ImportedFiles.hasRecord(inode, change.getIfImported())) {
      throw StalePlanException.conflict("the imported file has changed");
    }
    int links = inode.getNlink() + change.getDelta();
    if (inode.getNlink() == 0 || links < 0) {
      throw StalePlanException.conflict("no link left");
    }
    inode.setNlink(links);
    LinkLists.apply(inode, change);
    if (LinkLists.needsRecount(inode, change)) {
      new QuotaEffectApplier(rows, fileSystem, inodes).recount(inode.getId());
    }
    if (links > 0) {
      inodes.writeChanged(inode);
    } else if (change.hasTrash()) {
      trash.add(inode, change.getTrash());
    } else if (change.getMayBeOpen()) {
      HolderRows.change(inode, change.getHoldersList(), List.of());
      inodes.writeChanged(inode);
      rows.put(RowKeys.orphan(fileSystem, inode.getId()), EMPTY_VALUE);
    } else {
      inodes.remove(inode.build());
    }
    if (change.getDelta() == 0 && inode.getExtras().getTreesCount() > 0) {
      // A rename. If the inode moves under a quota, the next effect charges it.
      new QuotaEffectApplier(rows, fileSystem, inodes)
          .setTrees(SetTrees.newBuilder().setInode(inode.getId()).build());
    }
  }

  void setXattr(SetXattr set) throws StalePlanException {
    Inode.Builder inode = inodes.existing(set.getInode());
    byte[] key = RowKeys.xattr(fileSystem, set.getInode(), set.getName().toByteArray());
    boolean exists = rows.get(key) != null;
    if (exists ? set.getMustBeNew() : set.getMustExist()) {
      throw StalePlanException.conflict("xattr is there, or is not");
    }
    rows.put(key, set.getValue().toByteArray());
    inodes.writeChanged(inode);
  }

  void removeXattr(RemoveXattr remove) throws StalePlanException {
    Inode.Builder inode = inodes.existing(remove.getInode());
    byte[] key = RowKeys.xattr(fileSystem, remove.getInode(), remove.getName().toByteArray());
    if (rows.get(key) == null) {
      throw StalePlanException.conflict("no such xattr");
    }
    rows.delete(key);
    inodes.writeChanged(inode);
  }

  void setSecurityAttributes(SetSecurityAttributes set) throws StalePlanException {
    Inode.Builder inode = inodes.existing(set.getInode());
    InodeExtras.Builder extras = inode.getExtrasBuilder();
    if (set.hasAcl()) {
      extras.clearAcl();
    }
    if (!set.getAcl().isEmpty()) {
      Acl acl = new Acl(set.getAcl());
      inode.setMode((inode.getMode() & ~PERMISSIONS) | acl.permissions());
      if (!acl.isMinimal()) {
        extras.setAcl(acl.bytes());
      }
    }
    if (set.getDropsSetgid()) {
      inode.setMode(inode.getMode() & ~SETGID);
    }
    if (set.hasDefaultAcl()) {
      extras.setDefaultAcl(set.getDefaultAcl());
    }
    if (set.hasCapability()) {
      extras.setCapability(set.getCapability());
    }
    inodes.writeChanged(inode);
  }

  /** Removes an orphan that is no longer open. Does nothing if it is already removed. */
  void reclaim(long id) throws StalePlanException {
    byte[] orphan = RowKeys.orphan(fileSystem, id);
    if (rows.get(orphan) != null) {
      rows.delete(orphan);
      inodes.remove(inodes.existing(id).build());
    }
  }
}
