package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.coordinator.table.CoordinatorStateMachine;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.PendingWrite;
import io.curvefs.runtime.time.WallClock;
import java.time.Instant;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class RestoreRowTransformerTest {
  @Test
  void a_file_is_restored_without_its_locks() {
    Row inode = new Row(RowKeys.inode(1, 2), new byte[0]);

    assertThat(RestoreRowTransformer.transform(inode, WallClock.SYSTEM)).isSameAs(inode);
    assertThat(
            RestoreRowTransformer.transform(
                new Row(RowKeys.fileLocks(1, 2), new byte[0]), WallClock.SYSTEM))
        .isNull();
  }

  @Test
  void no_mount_holds_a_restored_pending_mark() {
    Inode marked = Inode.newBuilder().addPending(PendingWrite.newBuilder().setWriter(7)).build();

    Row restored =
        RestoreRowTransformer.transform(
            new Row(RowKeys.inode(1, 2), marked.toByteArray()), WallClock.SYSTEM);

    assertThat(Objects.requireNonNull(restored).parse(Inode.parser()).getPendingList())
        .containsExactly(PendingWrite.newBuilder().setRestoredWriter(7).build());
  }

  @Test
  void the_first_session_after_a_restore_starts_the_writeback_retention() {
    FileSystem.Builder saved =
        FileSystem.newBuilder()
            .setId(1)
            .setState(FileSystem.State.ACTIVE)
            .setWriteBack(FileSystem.WriteBack.ENABLED);
    Row restored =
        Objects.requireNonNull(
            RestoreRowTransformer.transform(
                new Row(RowKeys.fileSystem(1), saved.build().toByteArray()), WallClock.SYSTEM));
    WriteSet rows = new WriteSet(new MemoryRows());
    rows.put(restored.key(), restored.value());
    rows.put(RowKeys.cluster(), Cluster.newBuilder().setNextSession(1));

    for (long seconds : new long[] {500, 900}) {
      LogEntry.Builder entry = LogEntry.newBuilder();
      entry.getTimeBuilder().setSeconds(seconds);
      entry.getCoordinatorBuilder().getOpenSessionBuilder().getSessionBuilder().setFileSystem(1);
      new CoordinatorStateMachine().apply(entry.build(), seconds, rows);
    }

    assertThat(rows.get(restored.key(), FileSystem.parser()))
        .returns(500_000L, FileSystem::getRestoredMillis);
  }

  private static int restoredOffset(int nextSession, int offset, int takenSeconds) {
    Cluster cluster =
        Cluster.newBuilder().setNextSession(nextSession).setSessionIdOffset(offset).build();
    Row restored =
        RestoreRowTransformer.transform(
            new Row(RowKeys.cluster(), cluster.toByteArray()),
            () -> WallClock.of(Instant.ofEpochSecond(WallClock.SECONDS_TO_2026 + takenSeconds)));
    return Objects.requireNonNull(restored).parse(Cluster.parser()).getSessionIdOffset();
  }

  @Test
  void session_ids_stay_as_far_ahead_of_the_clock_as_they_were() {
    assertThat(restoredOffset(900, 0, 1000)).isZero();
    assertThat(restoredOffset(5000, 0, 1000)).isEqualTo(4000);
    assertThat(restoredOffset(5000, 4000, 2000)).as("restored before").isEqualTo(4000);
  }
}
