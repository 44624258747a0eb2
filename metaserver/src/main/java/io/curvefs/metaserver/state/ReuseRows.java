package io.curvefs.metaserver.state;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.LatestBackup;
import io.curvefs.proto.Partition;
import io.curvefs.proto.ReuseState;
import io.curvefs.proto.UpdateReuse;
import io.curvefs.proto.VolumeHistory;
import java.nio.ByteBuffer;
import java.util.ArrayList;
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

  public static @Nullable LatestBackup latestBackup(RowView rows, int fileSystem) {
    return rows.get(RowKeys.latestBackup(fileSystem), LatestBackup.parser());
  }

  /** Whether a file was created after the views of all backups. */
  public static boolean isNewer(InodeId file, LatestBackup backup) {
    return backup.getNextInodesList().stream()
        .anyMatch(
            next -> next >>> InodeId.PARTITION_SHIFT == file.partition() && next <= file.value());
  }

  static List<Long> nextInodes(RowView rows, int fileSystem) {
    List<Long> next = new ArrayList<>();
    rows.forEachRow(
        RowKeys.partitions(fileSystem),
        row -> next.add(row.parse(Partition.parser()).getNextInode()));
    return next;
  }

  public static long appliedIndex(RowView rows) {
    byte[] stored = rows.get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  static void update(WriteSet rows, UpdateReuse update, long logIndex) {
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
    byte[] key = RowKeys.latestBackup(update.getFileSystem());
    LatestBackup latest = latestBackup(rows, update.getFileSystem());
    if (update.getBeginBackup() > (latest == null ? 0 : latest.getHold())) {
      rows.put(key, LatestBackup.newBuilder().setIndex(logIndex).setHold(update.getBeginBackup()));
    } else if (latest != null
        && latest.getHold() == update.getEndBackup()
        && latest.getHold() > 0) {
      rows.put(
          key,
          latest.toBuilder()
              .clearNextInodes()
              .addAllNextInodes(nextInodes(rows, update.getFileSystem())));
    }
  }
}
