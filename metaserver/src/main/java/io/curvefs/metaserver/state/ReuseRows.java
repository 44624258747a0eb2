package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.UpdateReuse;
import io.curvefs.proto.Volume;
import io.curvefs.proto.VolumeHistory;
import io.curvefs.space.ReuseSlot;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The rows that relate a Raft group's files to its {@linkplain ReuseRecords reuse records}. */
public final class ReuseRows {
  private ReuseRows() {}

  public static @Nullable ReuseState state(RowView rows, int fileSystem) {
    return rows.get(RowKeys.reuseState(fileSystem), ReuseState.parser());
  }

  public static VolumeHistory history(@Nullable ReuseState state, int volume) {
    return Stream.ofNullable(state)
        .flatMap(known -> known.getVolumesList().stream())
        .filter(history -> history.getVolume() == volume)
        .findAny()
        .orElseGet(() -> VolumeHistory.newBuilder().setVolume(volume).build());
  }

  /** Returns the volumes whose blocks may belong to others, for all that the group knows. */
  public static List<Integer> uncompared(RowView rows, int fileSystem) {
    return Stream.ofNullable(state(rows, fileSystem))
        .flatMap(state -> state.getVolumesList().stream())
        .filter(history -> history.getRestoredAt() != 0 && !history.hasFork())
        .map(VolumeHistory::getVolume)
        .toList();
  }

  public static long appliedIndex(RowView rows) {
    byte[] stored = rows.get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  /**
   * Records that a group's rows have gone back, while the volumes have not. Must precede any
   * further log entry.
   */
  public static void markRestored(RowView coordinator, int group, WriteSet rows) {
    coordinator.forEachRow(
        RowKeys.fileSystems(),
        row -> {
          FileSystem fileSystem = row.parse(FileSystem.parser());
          if (fileSystem.hasVolumeStorage()
              && NamespaceRows.isFileSystemHere(rows, fileSystem.getId())
              && ReuseSlot.of(fileSystem.getPartitionGroupsList(), group).isPresent()) {
            markRestored(fileSystem, rows);
          }
        });
  }

  private static void markRestored(FileSystem fileSystem, WriteSet rows) {
    ReuseState before = state(rows, fileSystem.getId());
    ReuseState.Builder after = ReuseState.newBuilder();
    for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
      VolumeHistory.Builder history = history(before, volume.getNumber()).toBuilder().clearFork();
      // The log entries since a restore that the volume has not heard of are no shared history.
      after.addVolumes(
          history.getRestoredAt() == 0 ? history.setRestoredAt(appliedIndex(rows)) : history);
    }
    rows.put(RowKeys.reuseState(fileSystem.getId()), after);
  }

  static void update(WriteSet rows, UpdateReuse update) {
    if (!NamespaceRows.isFileSystemHere(rows, update.getFileSystem())) {
      return;
    }
    for (ByteString key : update.getChunkKeysList()) {
      Chunk chunk = rows.get(key.toByteArray(), Chunk.parser());
      if (chunk != null) {
        rows.put(key.toByteArray(), chunk.toBuilder().setLost(update.getLost()));
      }
    }
    if (update.hasState()) {
      rows.put(RowKeys.reuseState(update.getFileSystem()), update.getState().toByteArray());
    }
  }
}
