package io.curvefs.metaserver.hold;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.HoldStates;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Keeps a backup readable in the cluster that is restored from it. The backup's own rows show its
 * hold as open, because they were read before it was complete.
 */
public final class RestoredHolds {
  private RestoredHolds() {}

  /**
   * Completes the hold of each file system that was being backed up.
   *
   * @param groups the restored rows of all groups
   * @param coordinator receives the changes to group 0
   */
  public static void complete(
      Map<Integer, ? extends RowView> groups, WallClock taken, WriteSet coordinator) {
    coordinator.forEachRow(
        RowKeys.fileSystems(),
        row -> {
          FileSystem fileSystem = row.parse(FileSystem.parser());
          if (HoldStates.suspendsCollection(fileSystem.getHolds())) {
            Cluster cluster =
                Objects.requireNonNull(coordinator.get(RowKeys.cluster(), Cluster.parser()));
            HoldTable.restore(
                fileSystem, references(groups, fileSystem.getId(), cluster), taken, coordinator);
          }
        });
  }

  private static BackupReferences references(
      Map<Integer, ? extends RowView> groups, int fileSystem, Cluster cluster) {
    // a restore ends all sessions
    BackupSliceFilter filter = new BackupSliceFilter(cluster.getNextSession(), List.of());
    groups.forEach(
        (group, rows) -> {
          rows.forEachRow(RowKeys.appliedIndex(), row -> filter.observe(group, row));
          rows.forEachRow(RowKeys.chunks(fileSystem), row -> filter.observe(group, row));
        });
    return filter.toReferences();
  }
}
