package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PartitionOrBuilder;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetQuota;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The limits of users and groups, and a Raft group's share of their usage.
 *
 * <p>Invariant: an owner's rows in all groups add up to its linked inodes whose ids are below
 * {@code Partition.owners_counted_end}. That mark is 0 until the file system gets such a quota, and
 * then moves to the end of the partition. A change thus counts exactly once, whether it comes
 * before or after the mark passes its inode. As in {@link QuotaRows}, a share can be negative after
 * a split.
 */
public final class OwnerQuotaRows {
  private static final int ROWS_PER_PAGE = 5000;

  private OwnerQuotaRows() {}

  /**
   * Whether an inode counts for its owners, so that its changes must be passed to {@link #change}.
   */
  static boolean isCounted(@Nullable PartitionOrBuilder partition, long inode) {
    return partition != null && inode < partition.getOwnersCountedEnd();
  }

  /** Updates the usage for an inode that is created, changed or removed. */
  static void change(
      WriteSet rows,
      int fileSystem,
      @Nullable InodeOrBuilder before,
      @Nullable InodeOrBuilder after) {
    List<QuotaUse> removed = charges(before);
    List<QuotaUse> added = charges(after);
    if (!removed.equals(added)) {
      removed.forEach(charge -> add(rows, fileSystem, charge, -1));
      added.forEach(charge -> add(rows, fileSystem, charge, 1));
    }
  }

  private static List<QuotaUse> charges(@Nullable InodeOrBuilder inode) {
    List<QuotaUse> charges = new ArrayList<>(2);
    if (inode != null && inode.getNlink() > 0) {
      long bytes = InodeRowUpdater.bytesOf(inode);
      for (QuotaOwner owner : QuotaOwners.of(inode.getUid(), inode.getGid(), inode.getExtras())) {
        charges.add(QuotaUse.newBuilder().setOwner(owner).setInodes(1).setBytes(bytes).build());
      }
    }
    return charges;
  }

  private static void add(WriteSet rows, int fileSystem, QuotaUse charge, int sign) {
    QuotaRows.add(rows, OwnerQuotaKeys.use(fileSystem, charge.getOwner()), charge, sign);
  }

  static void setLimit(WriteSet rows, int fileSystem, SetQuota set) {
    byte[] key = OwnerQuotaKeys.limit(fileSystem, set.getOwner());
    if (set.hasQuota()) {
      rows.put(key, QuotaUse.newBuilder().setOwner(set.getOwner()).setQuota(set.getQuota()));
    } else {
      rows.delete(key);
    }
  }

  /** Moves a partition's mark over its next inodes. Does nothing if another group has it. */
  static void countNext(WriteSet rows, int fileSystem, int index, int inodesMax) {
    byte[] key = RowKeys.partition(fileSystem, index);
    Partition partition = rows.get(key, Partition.parser());
    if (partition == null) {
      return;
    }
    long from = Math.max(partition.getOwnersCountedEnd(), firstId(index) + 1);
    List<RowView.Row> next =
        rows.scan(RowKeys.inodes(fileSystem), RowKeys.inode(fileSystem, from - 1), inodesMax + 1);
    long end = firstId(index + 1);
    if (next.size() > inodesMax) {
      end = Math.min(end, RowKeys.inodeOf(next.get(inodesMax).key()));
    }
    for (RowView.Row row : next) {
      if (RowKeys.inodeOf(row.key()) < end) {
        change(rows, fileSystem, null, row.parse(Inode.parser()));
      }
    }
    rows.put(key, partition.toBuilder().setOwnersCountedEnd(end));
  }

  /** Forgets the group's share. The totals are right again once every group has done so. */
  static void restart(WriteSet rows, int fileSystem) {
    rows.forEachRow(OwnerQuotaKeys.uses(fileSystem), row -> rows.delete(row.key()));
    rows.forEachRow(
        RowKeys.partitions(fileSystem),
        row ->
            rows.put(row.key(), row.parse(Partition.parser()).toBuilder().clearOwnersCountedEnd()));
  }

  /**
   * Returns the partitions whose mark has not reached their end, by their first id, each with a
   * positive estimate of the remaining inodes.
   */
  public static Map<Long, Long> uncounted(RowView rows, int fileSystem) {
    Map<Long, Long> remaining = new TreeMap<>();
    rows.forEachRow(
        RowKeys.partitions(fileSystem),
        row -> {
          int index = SplitKeys.partitionOf(row.key());
          Partition partition = row.parse(Partition.parser());
          if (partition.getOwnersCountedEnd() < firstId(index + 1)) {
            long from = Math.max(partition.getOwnersCountedEnd(), firstId(index));
            remaining.put(firstId(index) + 1, Math.max(1, partition.getNextInode() - from));
          }
        });
    return remaining;
  }

  private static long firstId(int partition) {
    return (long) partition << InodeId.PARTITION_SHIFT;
  }

  static ReadReply read(RowView rows, int fileSystem, GetQuotas get) {
    // First, so that usage that is reported as complete was read after the last step.
    long uncounted = uncounted(rows, fileSystem).values().stream().mapToLong(Long::longValue).sum();
    ReadReply.Builder reply = ReadReply.newBuilder().setUncountedInodes(uncounted);
    if (get.hasOwnersAfter()) {
      byte[] after = get.getOwnersAfter().isEmpty() ? null : get.getOwnersAfter().toByteArray();
      List<RowView.Row> page = rows.scan(OwnerQuotaKeys.all(fileSystem), after, ROWS_PER_PAGE);
      page.forEach(row -> reply.addQuotas(row.parse(QuotaUse.parser())));
      if (page.size() == ROWS_PER_PAGE) {
        reply.setScanAfter(ByteString.copyFrom(page.get(ROWS_PER_PAGE - 1).key()));
      }
    }
    for (QuotaOwner owner : get.getOwnersList()) {
      for (byte[] key :
          List.of(OwnerQuotaKeys.limit(fileSystem, owner), OwnerQuotaKeys.use(fileSystem, owner))) {
        QuotaUse row = rows.get(key, QuotaUse.parser());
        if (row != null) {
          reply.addQuotas(row);
        }
      }
    }
    return reply.build();
  }
}
