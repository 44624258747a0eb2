package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.UsageAccounting;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.Partition;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TrashUsage;
import io.curvefs.proto.TrashedBytes;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.TrashUsageSums;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Updates inode rows together with their partition's counters. Invariant: a partition's counters
 * are the sums over its inode rows.
 */
public final class InodeRowUpdater {
  private final WriteSet rows;
  private final int fileSystem;
  private final Timestamp time;
  private final long logIndex;
  private final int versionEpoch;
  private final NamespaceRows namespace;
  private final Map<Long, Long> versionsBeforeJump = new HashMap<>();

  /**
   * Creates the table for one entry.
   *
   * @param versionEpoch see {@code Mutation.version_epoch}
   */
  InodeRowUpdater(WriteSet rows, int fileSystem, Timestamp time, long logIndex, int versionEpoch) {
    this.rows = rows;
    this.fileSystem = fileSystem;
    this.time = time;
    this.logIndex = logIndex;
    this.versionEpoch = versionEpoch;
    this.namespace = new NamespaceRows(rows, fileSystem);
  }

  /** Returns the inode's row, or fails the precondition if it does not exist. */
  Inode.Builder existing(long id) throws StalePlanException {
    Inode inode = namespace.inode(new InodeId(id));
    if (inode == null) {
      throw StalePlanException.conflict("no inode " + id);
    }
    return inode.toBuilder();
  }

  Inode.Builder existingDirectory(long id) throws StalePlanException {
    Inode.Builder inode = existing(id);
    if (inode.getType() != FileType.DIRECTORY || inode.getNlink() == 0) {
      throw StalePlanException.conflict("not a directory, or a removed one: " + id);
    }
    return inode;
  }

  public static Timestamp later(Timestamp a, Timestamp b) {
    boolean first =
        a.getSeconds() != b.getSeconds()
            ? a.getSeconds() > b.getSeconds()
            : a.getNanos() > b.getNanos();
    return first ? a : b;
  }

  /**
   * Fails the precondition unless the file has the data version that the change was planned for.
   */
  static void requireVersion(Inode.Builder inode, long basedOn) throws StalePlanException {
    if (basedOn != inode.getDataVersion()) {
      throw StalePlanException.conflict("the file was changed meanwhile");
    }
  }

  /**
   * Advances the data version, and marks an imported file as modified. The caller must write the
   * row afterwards.
   */
  void advanceDataVersion(Inode.Builder inode) {
    long previous = inode.getDataVersion();
    inode.setDataVersion(InodeVersionCalculator.next(previous, versionEpoch));
    if (inode.getDataVersion() != previous + 1) {
      versionsBeforeJump.put(inode.getId(), previous);
    }
    if (inode.getExtras().hasImported()) {
      inode.getExtrasBuilder().getImportedBuilder().setModified(true);
    }
  }

  /**
   * Returns the data version that a file had before this entry, if the entry has raised it by more
   * than one. Otherwise returns null.
   */
  @Nullable Long versionBeforeJump(long inode) {
    return versionsBeforeJump.get(inode);
  }

  /** Writes a changed row, advancing its ctime and version. */
  void writeChanged(Inode.Builder inode) throws StalePlanException {
    writeChanged(inode, time);
  }

  /** Writes a change that is invisible to applications, advancing the version but not the ctime. */
  void writeKeepingCtime(Inode.Builder inode) throws StalePlanException {
    writeChanged(inode, inode.getCtime());
  }

  void writeChanged(Inode.Builder inode, Timestamp ctime) throws StalePlanException {
    inode.setCtime(ctime).setVersion(InodeVersionCalculator.next(inode.getVersion(), versionEpoch));
    if (inode.getPendingCount() > 0) {
      PendingWrites.measureAppends(inode);
    }
    if (inode.hasExtras()) {
      countExtras(inode.getId(), inode);
    }
    countOwners(inode.getId(), inode);
    rows.put(RowKeys.inode(fileSystem, inode.getId()), inode);
  }

  /**
   * Updates quota usage for a changed row, and the partition's bytes for space preallocated past
   * the end of the file.
   *
   * @param after the new row, or null if it is being removed
   */
  private void countExtras(long id, @Nullable InodeOrBuilder after) throws StalePlanException {
    Inode before = namespace.inode(new InodeId(id));
    long more = bytesPastEnd(after) - bytesPastEnd(before);
    if (before != null) {
      QuotaRows.count(rows, fileSystem, before, -1);
    }
    if (after != null) {
      QuotaRows.count(rows, fileSystem, after, 1);
    }
    if (more != 0) {
      Partition.Builder partition = partition(id);
      put(id, partition.setBytes(partition.getBytes() + more));
    }
  }

  /** Updates the owners' usage for a row that is about to be replaced, or removed if null. */
  private void countOwners(long id, @Nullable InodeOrBuilder after) {
    InodeId inode = new InodeId(id);
    if (OwnerQuotaRows.isCounted(namespace.partition(inode.partition()), id)) {
      OwnerQuotaRows.change(rows, fileSystem, namespace.inode(inode), after);
    }
  }

  private static long bytesPastEnd(@Nullable InodeOrBuilder inode) {
    return inode == null ? 0 : bytesOf(inode) - lengthOf(inode);
  }

  /** Clears a file's capabilities, as required when its data or owner changes. */
  static void clearCapability(Inode.Builder inode) {
    if (!inode.getExtras().getCapability().isEmpty()) {
      inode.getExtrasBuilder().clearCapability();
    }
  }

  /** Writes a row whose length changed and updates the partition's byte count. */
  void writeResized(Inode.Builder inode, long lengthBefore) throws StalePlanException {
    writeResized(inode, lengthBefore, time);
  }

  /**
   * Like {@link #writeResized(Inode.Builder, long)}, for a change that happened at an earlier time.
   */
  void writeResized(Inode.Builder inode, long lengthBefore, Timestamp ctime)
      throws StalePlanException {
    writeChanged(inode, ctime);
    if (inode.getExtras().hasSnapshot()) {
      return;
    }
    Partition.Builder partition = partition(inode.getId());
    partition.setBytes(partition.getBytes() + inode.getLength() - lengthBefore);
    put(inode.getId(), partition);
  }

  /** Sets a file's allocated bytes. The caller must write the row afterwards. */
  void setAllocated(Inode.Builder inode, long allocated) throws StalePlanException {
    if (inode.hasTrashed()) {
      countTrashed(inode, 0, allocated - inode.getAllocated());
    }
    inode.setAllocated(allocated);
  }

  /** Adds to the partition's trash counters, in total and for the inode's owner. */
  void countTrashed(Inode.Builder inode, int inodes, long bytes) throws StalePlanException {
    Partition.Builder partition = partition(inode.getId());
    NavigableMap<String, Long> sums = new TreeMap<>();
    partition.getTrashedBytesList().forEach(sum -> sums.put(sum.getPoolSet(), sum.getBytes()));
    sums.merge(TrashRowReader.poolSet(inode), bytes, Long::sum);
    partition.setTrashedInodes(partition.getTrashedInodes() + inodes).clearTrashedBytes();
    sums.forEach(
        (poolSet, sum) -> {
          if (sum != 0) {
            partition.addTrashedBytes(TrashedBytes.newBuilder().setPoolSet(poolSet).setBytes(sum));
          }
        });
    put(inode.getId(), partition);
    if (inode.getTrashed().hasOwner()) {
      countTrashedOf(inode.getTrashed().getOwner(), inode.getId(), inodes, bytes);
    }
  }

  private void countTrashedOf(int uid, long inode, int inodes, long bytes) {
    byte[] key = RowKeys.trashUsage(fileSystem, inode, uid);
    TrashUsage before = rows.get(key, TrashUsage.parser());
    TrashUsage change =
        TrashUsage.newBuilder().setUid(uid).setInodes(inodes).setBytes(bytes).build();
    TrashUsage after = before == null ? change : TrashUsageSums.plus(before, change);
    if (after.getInodes() == 0) {
      rows.delete(key);
    } else {
      rows.put(key, after.toByteArray());
    }
  }

  /** Inserts inodes of one partition, in ascending order of their ids. */
  void insert(List<Inode> inodes) throws StalePlanException {
    long first = inodes.get(0).getId();
    Partition.Builder partition = partition(first);
    for (Inode inode : inodes) {
      byte[] key = RowKeys.inode(fileSystem, inode.getId());
      if (inode.getId() < partition.getNextInode() && rows.get(key) != null) {
        throw StalePlanException.conflict("inode " + inode.getId() + " is there");
      }
      rows.put(key, inode.toByteArray());
      PendingWriteRows.add(rows, fileSystem, inode);
      QuotaRows.count(rows, fileSystem, inode, 1);
      if (OwnerQuotaRows.isCounted(partition, inode.getId())) {
        OwnerQuotaRows.change(rows, fileSystem, null, inode);
      }
      partition
          .setInodes(partition.getInodes() + 1)
          .setNextInode(Math.max(partition.getNextInode(), inode.getId() + 1))
          .setBytes(partition.getBytes() + lengthOf(inode));
    }
    put(first, partition);
  }

  /** Removes the inode and its dependent rows. A file's data becomes garbage. */
  void remove(Inode inode) throws StalePlanException {
    long id = inode.getId();
    if (inode.hasExtras()) {
      countExtras(id, null);
    }
    countOwners(id, null);
    rows.delete(RowKeys.inode(fileSystem, id));
    PendingWriteRows.remove(rows, fileSystem, inode);
    removeXattrs(id);
    if (inode.getPendingTruncationsCount() > 0) {
      rows.delete(RowKeys.pendingTruncation(fileSystem, id));
    }
    if (inode.getType() == FileType.REGULAR && hasData(inode)) {
      rows.put(RowKeys.garbage(fileSystem, id, logIndex), Garbage.newBuilder().setWholeInode(true));
    }
    Partition.Builder partition = partition(id);
    partition.setInodes(partition.getInodes() - 1).setBytes(partition.getBytes() - lengthOf(inode));
    put(id, partition);
  }

  /**
   * Returns whether the file may have data. Even at length 0, it may have blocks past its end or
   * pending truncations.
   */
  private boolean hasData(Inode inode) {
    if (inode.getLength() > 0 || inode.getPendingTruncationsCount() > 0) {
      return true;
    }

    List<NamespaceRows.IndexedChunk> first = namespace.chunkRows(new InodeId(inode.getId()), 0, 1);
    return !first.isEmpty() && first.get(0).chunk().getBlocksCount() > 0;
  }

  private void removeXattrs(long id) {
    List<Row> some;
    byte @Nullable [] last = null;
    do {
      some = rows.scan(RowKeys.xattrs(fileSystem, id), last, NamespaceRows.XATTRS_MAX);
      for (Row xattr : some) {
        rows.delete(xattr.key());
        last = xattr.key();
      }
    } while (some.size() == NamespaceRows.XATTRS_MAX);
  }

  static long bytesOf(InodeOrBuilder inode) {
    return UsageAccounting.bytes(inode.getType(), inode.getLength(), inode.getExtras());
  }

  /** Returns an inode's part of {@code Partition.bytes}. */
  static long partitionBytesOf(InodeOrBuilder inode) {
    return lengthOf(inode) + bytesPastEnd(inode);
  }

  private static long lengthOf(InodeOrBuilder inode) {
    return inode.getType() == FileType.REGULAR && !inode.getExtras().hasSnapshot()
        ? inode.getLength()
        : 0;
  }

  private Partition.Builder partition(long inode) throws StalePlanException {
    int index = new InodeId(inode).partition();
    Partition partition = namespace.partition(index);
    if (partition == null) {
      throw StalePlanException.conflict(
          "partition " + index + " of file system " + fileSystem + " is not in this group");
    }
    return partition.toBuilder();
  }

  private void put(long inode, Partition.Builder partition) {
    rows.put(RowKeys.partition(fileSystem, new InodeId(inode).partition()), partition);
  }

  NamespaceRows namespace() {
    return namespace;
  }

  long logIndex() {
    return logIndex;
  }

  Timestamp time() {
    return time;
  }
}
