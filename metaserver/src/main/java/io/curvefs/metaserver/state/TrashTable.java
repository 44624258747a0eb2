package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RestoreInode;
import io.curvefs.proto.Trashed;
import java.util.List;

/**
 * Updates the trash, which retains inodes for a while after their last link is removed. Invariant:
 * an inode in the trash is marked as trashed, has no links, is indexed by its last name and by its
 * removal time, and is included in its partition's counters. It leaves the trash by being restored
 * or by becoming an orphan. If it has its own retention, it is also indexed by the end of that.
 *
 * <p>The request's {@code Deleter} is stored as a whole message, so a replica that does not know
 * the field writes the same row.
 */
record TrashTable(WriteSet rows, int fileSystem, InodeRowUpdater inodes) {
  private static final byte[] EMPTY_VALUE = new byte[0];

  void add(Inode.Builder inode, Trashed trashed) throws StalePlanException {
    inode.setNlink(0).setTrashed(trashed);
    if (trashed.hasOwner()) {
      inode.getTrashedBuilder().setOwner(inode.getUid());
    }
    if (!mayExpireEarly(inode)) {
      inode.getTrashedBuilder().clearRetentionSeconds();
    }
    if (new PendingWriteRows(rows, fileSystem).isEnabled()) {
      inode.getTrashedBuilder().setIndex(inodes.logIndex());
    }
    index(inode);
    inodes.writeChanged(inode);
  }

  /**
   * Nobody can shorten the time in which another user's file can be restored. Directories stay,
   * because the entries that were deleted from them are found by their path.
   */
  private static boolean mayExpireEarly(Inode.Builder inode) {
    Deleter deleter = inode.getTrashed().getDeleter();
    return inode.getType() != FileType.DIRECTORY
        && deleter.hasUid()
        && deleter.getUid() == inode.getUid();
  }

  void index(Inode.Builder inode) throws StalePlanException {
    rows.put(nameKey(inode), EMPTY_VALUE);
    timeKeys(inode).forEach(key -> rows.put(key, EMPTY_VALUE));
    inodes.countTrashed(inode, 1, inode.getAllocated());
  }

  /**
   * Dates an item's removal to this entry. The later time also spares it from a purge in flight.
   */
  void renew(Inode.Builder item, long time, boolean isRewriting) {
    timeKeys(item).forEach(rows::delete);
    Trashed.Builder trashed = item.getTrashedBuilder();
    trashed.setTime(Math.max(time, trashed.getTime() + 1)).setIndex(inodes.logIndex());
    timeKeys(item).forEach(key -> rows.put(key, EMPTY_VALUE));
    setRewriting(item, isRewriting);
  }

  /** Changes nothing that a mount may have cached. */
  void setRewriting(Inode.Builder item, boolean isRewriting) {
    item.getTrashedBuilder().setRewriting(isRewriting);
    rows.put(RowKeys.inode(fileSystem, item.getId()), item);
  }

  /** Removes an inode from the trash, leaving it with neither a trash row nor a directory entry. */
  private void takeOut(Inode.Builder inode) throws StalePlanException {
    inodes.countTrashed(inode, -1, -inode.getAllocated());
    rows.delete(nameKey(inode));
    timeKeys(inode).forEach(rows::delete);
    inode.clearTrashed();
  }

  void restore(RestoreInode restore) throws StalePlanException {
    Inode.Builder inode = inodes.existing(restore.getInode());
    if (!inode.hasTrashed()) {
      throw StalePlanException.conflict("not in the trash");
    }
    takeOut(inode);
    if (inode.getType() == FileType.DIRECTORY) {
      inode.setNlink(2).setParent(restore.getParent());
    } else {
      inode.setNlink(1);
    }
    inodes.writeChanged(inode);
  }

  void empty(EmptyTrash empty) throws StalePlanException {
    for (long id : empty.getInodesList()) {
      Inode known = inodes.namespace().inode(new InodeId(id));
      if (known != null && known.hasTrashed() && known.getTrashed().getTime() <= empty.getUntil()) {
        Inode.Builder inode = known.toBuilder();
        takeOut(inode);
        inodes.writeChanged(inode);
        rows.put(RowKeys.orphan(fileSystem, id), EMPTY_VALUE);
      }
    }
  }

  private byte[] nameKey(Inode.Builder inode) {
    Trashed trashed = inode.getTrashed();
    return RowKeys.trashedName(
        fileSystem, trashed.getParent(), trashed.getName().toByteArray(), inode.getId());
  }

  private List<byte[]> timeKeys(Inode.Builder inode) {
    Trashed trashed = inode.getTrashed();
    byte[] removal = RowKeys.trashedTime(fileSystem, trashed.getTime(), inode.getId());
    long deadline =
        trashed.getTime() + 1000 * Integer.toUnsignedLong(trashed.getRetentionSeconds());
    return trashed.hasRetentionSeconds()
        ? List.of(removal, RowKeys.trashDeadline(fileSystem, deadline, inode.getId()))
        : List.of(removal);
  }
}
