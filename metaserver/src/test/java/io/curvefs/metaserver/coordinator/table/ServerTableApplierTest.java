package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCode;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.coordinator.leader.ServerReports;
import io.curvefs.metaserver.coordinator.membership.ServerJoinLeaveHandler;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.CoordinatorOutcome.Kind;
import io.curvefs.proto.FormCluster;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.JoinServer;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.RegisterServer;
import io.curvefs.proto.RemoveServer;
import io.curvefs.proto.ServerInfo;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The rows of servers; no raft. */
class ServerTableApplierTest {
  private final MemoryRows rows = new MemoryRows();
  private final CoordinatorTables tables = new CoordinatorTables(rows);
  private int index;

  @BeforeEach
  void form() {
    GroupInfo group = GroupInfo.newBuilder().setId(1).addServers(1).addServers(2).build();
    apply(
        CoordinatorChange.newBuilder()
            .setFormCluster(FormCluster.newBuilder().setUuid("cluster").addGroups(group)));
    register(server(1, ""));
  }

  private static ServerInfo server(int id, String directory) {
    return ServerInfo.newBuilder()
        .setId(id)
        .setHost("host" + id)
        .setPort(6700)
        .setDirectory(directory)
        .build();
  }

  private CoordinatorOutcome apply(CoordinatorChange.Builder change) {
    WriteSet changes = new WriteSet(rows);
    LogEntry entry = LogEntry.newBuilder().setCoordinator(change).build();
    CoordinatorOutcome outcome = new CoordinatorStateMachine().apply(entry, ++index, changes);
    rows.write(changes);
    return outcome;
  }

  private void register(ServerInfo server) {
    apply(
        CoordinatorChange.newBuilder()
            .setRegisterServer(RegisterServer.newBuilder().setServer(server)));
  }

  private Kind join(ServerInfo server) {
    return apply(
            CoordinatorChange.newBuilder().setJoinServer(JoinServer.newBuilder().setServer(server)))
        .getKind();
  }

  private CoordinatorOutcome remove(int id) {
    return apply(
        CoordinatorChange.newBuilder().setRemoveServer(RemoveServer.newBuilder().setId(id)));
  }

  @Test
  void an_id_is_taken_by_one_data_directory_for_ever() {
    assertThat(join(server(1, "a"))).as("of one of the first").isEqualTo(Kind.NAME_TAKEN);
    assertThat(join(server(2, "a"))).as("of one not yet heard of").isEqualTo(Kind.NAME_TAKEN);
    assertThat(join(server(4, "a"))).isEqualTo(Kind.DONE);
    assertThat(join(server(4, "a"))).as("the answer was lost").isEqualTo(Kind.DONE);
    assertThat(join(server(4, "b"))).isEqualTo(Kind.NAME_TAKEN);
    remove(4);
    assertThat(join(server(4, "a"))).as("it was removed").isEqualTo(Kind.NAME_TAKEN);
  }

  @Test
  void a_server_is_forgotten_once_no_group_is_on_it() {
    join(server(4, "a"));
    long epoch = tables.cluster().getRoutingEpoch();
    assertThat(remove(4).getKind()).isEqualTo(Kind.DONE);
    assertThat(tables.servers()).containsExactly(server(1, ""));
    assertThat(tables.cluster().getRoutingEpoch()).as("mounts hear of it").isGreaterThan(epoch);
    assertThat(remove(4).getKind()).as("the answer was lost").isEqualTo(Kind.DONE);
    assertThat(remove(9).getKind()).isEqualTo(Kind.NOT_FOUND);

    CoordinatorOutcome used = remove(1);
    assertThat(used.getKind()).isEqualTo(Kind.IN_USE);
    assertThat(used.getDetail()).isEqualTo("0, 1");
  }

  @Test
  void the_policy_hears_of_a_servers_zone() {
    register(server(1, "").toBuilder().setZone("rack-1").build());
    register(server(1, "").toBuilder().setZone("rack-2").build()); // started anew
    assertThat(new ServerReports(() -> 0).picture(tables, List.of()).servers())
        .extracting(ClusterPlacementState.ServerView::zone)
        .containsExactly("rack-2");
  }

  @Test
  void who_was_removed_does_not_come_back_by_a_beat() throws Exception {
    join(server(4, "a"));
    ServerJoinLeaveHandler.requireMember(tables, server(4, "a"));
    remove(4);
    register(server(4, "a")); // its beat was read before
    assertThat(tables.server(4)).isNull();
    assertThatThrownBy(() -> ServerJoinLeaveHandler.requireMember(tables, server(4, "a")))
        .hasMessageContaining("was removed")
        .extracting("errorCode")
        .isEqualTo(ErrorCode.NO_MEMBER);
    ServerJoinLeaveHandler.requireMember(tables, server(1, ""));
  }
}
