package io.curvefs.metaserver.state;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.LatestBackup;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.proto.WriteIntent;
import io.curvefs.slice.FormatVersion;
import io.curvefs.space.BlockRangeMap;
import io.curvefs.space.ReuseSlot;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Records in a stopped cluster that its rows have gone back, while the volumes have not.
 *
 * @param groups the rows of all Raft groups
 * @param mayHaveRun whether the rows may have had log entries since they went back, as after a
 *     start from an old disk
 */
public record RestoredVolumeMarker(Map<Integer, ? extends RowView> groups, boolean mayHaveRun) {
  private static final int ROWS_PER_WRITE = 1000;

  /** Marks one group. Must precede any further log entry. */
  public void mark(int group, Consumer<WriteSet> write) {
    RowView coordinator = groups.get(RaftGroupId.COORDINATOR.value());
    if (coordinator == null) {
      return;
    }
    RowView rows = Objects.requireNonNull(groups.get(group));
    Cluster cluster = coordinator.get(RowKeys.cluster(), Cluster.parser());
    boolean hasRecords = cluster != null && cluster.getFormatVersion() > FormatVersion.PREVIOUS;
    coordinator.forEachRow(
        RowKeys.fileSystems(),
        row -> {
          FileSystem fileSystem = row.parse(FileSystem.parser());
          if (!fileSystem.hasVolumeStorage()
              || !NamespaceRows.isFileSystemHere(rows, fileSystem.getId())) {
            return;
          }
          if (ReuseSlot.of(fileSystem.getPartitionGroupsList(), group).isPresent()) {
            if (hasRecords && !mayHaveRun) {
              markBeingOverwritten(fileSystem.getId(), rows, write);
            }
            write.accept(restoredState(fileSystem, rows));
          } else if (hasRecords) {
            // Without a reuse record, nothing shows that a file still has its blocks.
            markLost(fileSystem.getId(), rows, chunk -> true, write);
          }
        });
  }

  private WriteSet restoredState(FileSystem fileSystem, RowView rows) {
    int id = fileSystem.getId();
    ReuseState before = ReuseRows.state(rows, id);
    RowView firstGroup = groups.get(fileSystem.getPartitionGroups(0));
    ReuseState first = firstGroup == null ? null : ReuseRows.state(firstGroup, id);
    long applied = ReuseRows.appliedIndex(rows);
    LatestBackup backup = ReuseRows.latestBackup(rows, id);
    long overwritesFrom = mayHaveRun || backup == null ? applied : backup.getIndex();
    ReuseState.Builder after = ReuseState.newBuilder();
    for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
      VolumeHistory.Builder history =
          ReuseRows.history(before, volume.getNumber()).toBuilder()
              .clearFork()
              .setGroups((int) fileSystem.getPartitionGroupsList().stream().distinct().count())
              .setFirstHistory(ReuseRows.history(first, volume.getNumber()).getHistory());
      // The log entries since a restore that the volume has not heard of are no shared history.
      after.addVolumes(
          history.getRestoredAt() == 0
              ? history.setRestoredAt(applied).setOverwritesFrom(overwritesFrom)
              : history);
    }
    if (mayHaveRun) {
      long last = lastAddedAt(id, rows);
      after.getVolumesBuilderList().forEach(history -> history.setLastAddedAt(last));
    }
    WriteSet changes = new WriteSet(rows);
    changes.put(RowKeys.reuseState(id), after);
    // This backup can be restored again, and so can those of the lost history.
    changes.put(
        RowKeys.latestBackup(id),
        LatestBackup.newBuilder()
            .setIndex(applied)
            .addAllNextInodes(ReuseRows.nextInodes(rows, id)));
    return changes;
  }

  private static long lastAddedAt(int fileSystem, RowView rows) {
    long[] last = {0};
    rows.forEachRow(
        RowKeys.chunks(fileSystem),
        row -> last[0] = Math.max(last[0], row.parse(Chunk.parser()).getAddedAt()));
    return last[0];
  }

  /** The overwrites under an intent that a backup contains may not be in the reuse record. */
  private static void markBeingOverwritten(int fileSystem, RowView rows, Consumer<WriteSet> write) {
    List<WriteIntent> intents = WriteIntentRows.allowingOverwrites(rows, fileSystem);
    if (intents.isEmpty() || ReuseRows.latestBackup(rows, fileSystem) == null) {
      return;
    }
    BlockRangeMap<Boolean> blocks = new BlockRangeMap<>();
    intents.forEach(intent -> WriteIntentRows.addBlocks(intent, blocks));
    markLost(
        fileSystem,
        rows,
        chunk ->
            chunk.getBlocksList().stream()
                .anyMatch(extent -> blocks.countWithin(BlockRangeProtoConverter.of(extent)) > 0),
        write);
  }

  private static void markLost(
      int fileSystem, RowView rows, Predicate<Chunk> isLost, Consumer<WriteSet> write) {
    byte[] after = null;
    List<Row> some;
    do {
      some = rows.scan(RowKeys.chunks(fileSystem), after, ROWS_PER_WRITE);
      WriteSet changes = new WriteSet(rows);
      for (Row row : some) {
        after = row.key();
        Chunk chunk = row.parse(Chunk.parser());
        if (isLost.test(chunk)) {
          changes.put(row.key(), chunk.toBuilder().setLost(true));
        }
      }
      write.accept(changes);
    } while (some.size() == ROWS_PER_WRITE);
  }
}
