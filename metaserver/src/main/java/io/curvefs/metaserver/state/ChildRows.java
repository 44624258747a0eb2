package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.KeyRange;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.GroupAncestors;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.PartitionId;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.SealGroup;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Computes the rows of one child of a split from those of the sealed parent. The result depends on
 * nothing else, so all replicas of the child start alike. The work does not grow with the number of
 * files. A row that this class does not mention is copied to both children;
 * docs/internals/splits.md has the reasons.
 */
public final class ChildRows {
  private final RowView parent;
  private final GroupSplit split;
  private final int child;
  private final List<KeyRange> dropped = new ArrayList<>();
  private final WriteSet changes;

  private ChildRows(RowView parent, GroupSplit split, int child) {
    this.parent = parent;
    this.split = split;
    this.child = child;
    this.changes = new WriteSet(parent);
  }

  /**
   * Returns how a child's rows differ from the parent's.
   *
   * @param seal the parent's row
   */
  public static DerivedRows of(RowView parent, SealGroup seal, int child) {
    return new ChildRows(parent, seal.getSplit(), child).derive(seal.getIndex());
  }

  /** Returns the child that gets a partition of the parent. */
  public static int childFor(GroupSplit split, int fileSystem, int partition) {
    PartitionId id =
        PartitionId.newBuilder().setFileSystem(fileSystem).setPartition(partition).build();
    return split.getChildren(split.getMovedList().contains(id) ? 1 : 0);
  }

  /** Returns the groups from which a group descends, the parent last. */
  public static List<Integer> ancestors(RowView rows) {
    GroupAncestors row = rows.get(SplitKeys.ancestors(), GroupAncestors.parser());
    return row == null ? List.of() : row.getGroupsList();
  }

  private DerivedRows derive(long sealIndex) {
    Map<Integer, Integer> heirs = new LinkedHashMap<>();
    parent.forEachRow(
        RowKeys.partitions(),
        row -> {
          int fileSystem = RowKeys.fileSystemOf(row.key());
          int partition = SplitKeys.partitionOf(row.key());
          int owner = childFor(split, fileSystem, partition);
          heirs.putIfAbsent(fileSystem, owner);
          if (owner != child) {
            changes.delete(row.key());
            dropped.addAll(SplitKeys.rangesOf(fileSystem, partition));
          }
        });
    heirs.forEach(this::divideFileSystem);
    changes.delete(SplitKeys.seal());
    changes.delete(RowKeys.tenures()); // the parent's later leaders still change it
    changes.put(SplitKeys.foreignRowsMarker(), new byte[0]);
    changes.put(
        SplitKeys.ancestors(),
        GroupAncestors.newBuilder().addAllGroups(ancestors(parent)).addGroups(split.getParent()));
    changes.put(RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(sealIndex).array());
    return new DerivedRows(dropped, changes);
  }

  /**
   * Divides the rows of a file system that are not ordered by inode.
   *
   * @param heir the child that gets the rows which belong to no partition of the parent
   */
  private void divideFileSystem(int fileSystem, int heir) {
    parent.forEachRow(
        RowKeys.pendingWrites(fileSystem),
        row -> keepIf(row, ownerOf(fileSystem, RowKeys.inodeOfPendingWrite(row.key()))));
    parent.forEachRow(
        RowKeys.uploadQueue(fileSystem),
        row -> keepIf(row, ownerOf(fileSystem, row.parse(QueuedUpload.parser()).getInode())));
    parent.forEachRow(
        RowKeys.quotaUses(fileSystem),
        row -> {
          // The group of a quota's directory reports the limits together with its row.
          long directory = RowKeys.inodeOf(row.key());
          boolean isHere =
              parent.get(RowKeys.partition(fileSystem, new InodeId(directory).partition())) != null;
          keepIf(row, isHere ? ownerOf(fileSystem, directory) : heir);
        });
    if (heir != child) {
      // If the parent has the root directory, and so the owners' limits, the heir gets it too.
      dropped.add(KeyRange.ofPrefix(OwnerQuotaKeys.all(fileSystem)));
      dropped.add(KeyRange.ofPrefix(HoldKeys.retainedSlices(fileSystem)));
      dropped.add(KeyRange.ofPrefix(HoldKeys.retainedBytes(fileSystem)));
    }
  }

  private int ownerOf(int fileSystem, long inode) {
    return childFor(split, fileSystem, new InodeId(inode).partition());
  }

  private void keepIf(RowView.Row row, int owner) {
    if (owner != child) {
      changes.delete(row.key());
    }
  }
}
