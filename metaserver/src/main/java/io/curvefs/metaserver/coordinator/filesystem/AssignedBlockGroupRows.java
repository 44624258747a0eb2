package io.curvefs.metaserver.coordinator.filesystem;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.TableSum;
import io.curvefs.proto.AssignedBlockGroup;
import io.curvefs.proto.ListBlockGroupsRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Selects the coordinator's rows for a listing of block groups. */
final class AssignedBlockGroupRows {
  private record Holder(int fileSystem, int group) {}

  private static final TableSum<Holder, Long> BLOCKS =
      new TableSum<>() {
        @Override
        public byte[] prefix() {
          return RowKeys.assignedBlockGroups();
        }

        @Override
        public void add(Map<Holder, Long> totals, RowView.Row row, int sign) {
          AssignedBlockGroup assigned = row.parse(AssignedBlockGroup.parser());
          Holder holder = new Holder(RowKeys.fileSystemOf(row.key()), assigned.getGroup());
          totals.merge(holder, (long) sign * assigned.getBlocks(), Long::sum);
          totals.remove(holder, 0L);
        }
      };

  private AssignedBlockGroupRows() {}

  /**
   * Returns a page of rows, of any Raft group. A Raft group holds only what is assigned to it, so
   * if the totals agree it lacks nothing, and only the block groups that may have grown are listed.
   */
  static List<RowView.Row> page(RowView rows, ListBlockGroupsRequest list, int limit) {
    int fileSystem = list.getFileSystem();
    long after = list.getAfter();
    if (!list.hasHeldBlocks()
        || list.getHeldBlocks()
            != rows.totals(BLOCKS).getOrDefault(new Holder(fileSystem, list.getGroup()), 0L)) {
      return rows.scan(
          RowKeys.assignedBlockGroups(fileSystem),
          RowKeys.assignedBlockGroup(fileSystem, after),
          limit);
    }
    List<RowView.Row> grown = new ArrayList<>();
    for (RowView.Row mark :
        rows.scan(
            RowKeys.grownBlockGroups(fileSystem),
            RowKeys.grownBlockGroup(fileSystem, after),
            limit)) {
      byte[] key = RowKeys.assignedBlockGroup(fileSystem, RowKeys.addressOf(mark.key()));
      byte[] value = rows.get(key);
      if (value != null) {
        grown.add(new RowView.Row(key, value));
      }
    }
    return grown;
  }
}
