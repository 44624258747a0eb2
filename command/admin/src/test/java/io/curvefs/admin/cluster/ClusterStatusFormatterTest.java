package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.proto.ServerBalance;
import io.curvefs.runtime.rpc.HostPort;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class ClusterStatusFormatterTest {
  private static MetaserverStatus server(boolean answers, @Nullable ServerBalance told) {
    return new MetaserverStatus(
        1,
        new HostPort("host1", 6700),
        answers,
        answers ? Set.of(0, 2) : Set.of(),
        4,
        answers,
        7,
        Duration.ZERO,
        answers ? 3.0 * (1L << 30) : null,
        told,
        new ReportedClusterStatus.PeerConnectivity(Set.of(), Set.of(), false),
        ReportedClusterStatus.InlineBacklog.NONE,
        ReportedIntegrity.NONE,
        "");
  }

  private static ServerBalance.Builder told() {
    return ServerBalance.newBuilder()
        .setServer(1)
        .setOperations(12)
        .setHeartbeatAgeMillis(3 * 60_000);
  }

  private static String row(MetaserverStatus server) {
    return ClusterStatusFormatter.table(List.of(server)).toString().split("\n", -1)[1].strip();
  }

  @Test
  void a_row_says_since_when_a_server_is_up_or_down() {
    ServerBalance up =
        told()
            .setHeartbeatAgeMillis(1000)
            .setUpMillis(63 * 60_000 - 1000)
            .setZone("east")
            .setInodes(5)
            .build();
    assertThat(row(server(true, up)).split(" {2,}"))
        .containsExactly(
            "1", "host1:6700", "east", "up 63m", "4", "2", "12", "5", "3.0 GiB", "7", "earlier");
    assertThat(row(server(false, told().build()))).contains("down 3m");
    assertThat(row(server(false, told().setAwaitingHeartbeat(true).build())))
        .contains("down over 3m");
    assertThat(
            row(
                server(
                    true,
                    told()
                        .setHeartbeatAgeMillis(0)
                        .setUpMillis(3 * 60_000)
                        .setDraining(true)
                        .build())))
        .contains("leaving, up 3m");
    assertThat(row(server(true, told().setUpMillis(1).build()))).contains("cut off, up 3m");
  }

  @Test
  void scripts_find_the_keys_that_they_know_whatever_the_coordinator_tells() {
    assertThat(ClusterStatusFormatter.toJson(List.of(server(true, null)), List.of()).get(0))
        .containsOnlyKeys(
            "id",
            "address",
            "state",
            "leads",
            "groups",
            "entries_behind",
            "disk_free_bytes",
            "backlog_bytes",
            "backlog_age_seconds")
        .containsEntry("state", "up")
        .containsEntry("leads", 2);
    assertThat(
            ClusterStatusFormatter.toJson(
                    List.of(server(true, told().setUpMillis(1).build())), List.of())
                .get(0))
        .containsKeys("id", "address", "state", "leads", "groups", "entries_behind")
        .containsKeys("disk_free_bytes", "operations_per_second")
        .containsKeys("zone", "inodes", "leaving")
        .containsEntry("up_seconds", 180L);
    assertThat(
            ClusterStatusFormatter.toJson(
                    List.of(server(false, told().setAwaitingHeartbeat(true).build())), List.of())
                .get(0))
        .containsEntry("state", "down")
        .containsEntry("down_seconds_min", 180L)
        .doesNotContainKeys("leads", "down_seconds");
  }
}
