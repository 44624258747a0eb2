package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.OpenSession;
import io.curvefs.proto.Session;
import org.junit.jupiter.api.Test;

/** Numbers of sessions, which are the upper half of slice ids; no raft. */
class SessionIdsTest {
  private final MemoryRows rows = new MemoryRows();
  private final CoordinatorTables tables = new CoordinatorTables(rows);

  private int apply(CoordinatorChange.Builder change) {
    WriteSet changes = new WriteSet(rows);
    int id =
        new CoordinatorStateMachine()
            .apply(LogEntry.newBuilder().setCoordinator(change).build(), 1, changes)
            .getId();
    rows.write(changes);
    return id;
  }

  private void form(int... servers) {
    GroupInfo.Builder group = GroupInfo.newBuilder().setId(1);
    for (int server : servers) {
      group.addServers(server);
    }
    apply(CoordinatorChange.newBuilder().setFormCluster(FormCluster.newBuilder().addGroups(group)));
  }

  private int open(int idMin) {
    return apply(
        CoordinatorChange.newBuilder()
            .setOpenSession(
                OpenSession.newBuilder()
                    .setSession(Session.newBuilder().setFileSystem(1))
                    .setIdMin(idMin)));
  }

  @Test
  void they_are_above_all_that_were_given_since_a_copy_was_made() {
    form(1);
    WriteSet active = new WriteSet(rows);
    active.put(
        RowKeys.fileSystem(1),
        FileSystem.newBuilder().setId(1).setState(FileSystem.State.ACTIVE).build().toByteArray());
    rows.write(active);
    assertThat(open(0)).as("a leader of an earlier release").isEqualTo(1);
    assertThat(open(5_000)).isEqualTo(5_000);
    assertThat(open(5_000)).as("in the same second").isEqualTo(5_001);
    assertThat(open(4_000)).as("by a clock that is behind").isEqualTo(5_002);
  }

  @Test
  void after_a_restore_they_advance_with_the_clock_from_where_they_were() throws Exception {
    form(1);
    WriteSet restored = new WriteSet(rows);
    CoordinatorStateMachine.put(restored, tables.cluster().toBuilder().setSessionIdOffset(4_000));
    rows.write(restored);
    assertThat(IdFloors.session(tables, 0, 1_060)).isEqualTo(5_060);
  }
}
