package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Scrape;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What three real metaservers, started as users do, tell while they lose each other. */
@Tag("long")
@Timeout(600)
class ServerLogTest {
  private static final String KNOWN = "curvefs_raft_leader_known{";
  private static final Duration WAIT_MAX = Duration.ofMinutes(2);

  @Test
  void elections_and_a_server_that_is_lost_and_returns_are_told_once_and_no_majority_shows() {
    try (Cluster cluster = new Cluster(3)) {
      for (int id : List.of(1, 2, 3)) {
        Await.until(
            "all groups to have a leader",
            WAIT_MAX,
            () -> values(cluster, id, KNOWN).equals(List.of(1., 1., 1., 1.)));
      }
      int lost = Stream.of(1, 2, 3).filter(id -> leadsGroupZero(cluster, id)).findAny().orElse(1);
      List<Integer> others = Stream.of(1, 2, 3).filter(id -> id != lost).toList();

      cluster.metaserver(lost).kill();
      awaitLine(cluster, others, "server " + lost + " on 127.0.0.1 is down");
      cluster.startMetaserver(lost);
      awaitLine(cluster, others, "server " + lost + " on 127.0.0.1 is up again");

      int last = others.get(0);
      cluster.metaserver(lost).kill();
      cluster.metaserver(others.get(1)).kill();
      Await.until(
          "no group to have a leader",
          WAIT_MAX,
          () -> values(cluster, last, KNOWN).equals(List.of(0., 0., 0., 0.)));

      for (int id : others) {
        List<String> lines = told(cluster, id);
        assertThat(lines.stream().filter(line -> line.contains(" in term ")))
            .as("the first election of group 0, and that after the loss")
            .doesNotHaveDuplicates()
            .filteredOn(line -> line.contains("group 0:"))
            .hasSizeGreaterThanOrEqualTo(2);
        assertThat(lines).noneMatch(line -> line.contains("monitoring the servers"));
        assertThat(lines.stream().filter(line -> line.contains("ServerLivenessMonitor")))
            .doesNotHaveDuplicates();
      }
    }
  }

  private static boolean leadsGroupZero(Cluster cluster, int id) {
    return values(cluster, id, "curvefs_raft_leader{group=\"0\"").equals(List.of(1.));
  }

  private static List<Double> values(Cluster cluster, int id, String prefix) {
    return Scrape.of(cluster.metrics(id)).samples().entrySet().stream()
        .filter(sample -> sample.getKey().startsWith(prefix))
        .map(Map.Entry::getValue)
        .toList();
  }

  /** The lines of a server's log, without their times. */
  private static List<String> told(Cluster cluster, int id) {
    return cluster
        .metaserver(id)
        .log()
        .lines()
        .map(line -> line.replaceFirst("\\S+ ", ""))
        .toList();
  }

  private static void awaitLine(Cluster cluster, List<Integer> servers, String line) {
    Await.until(
        line,
        WAIT_MAX,
        () -> servers.stream().anyMatch(id -> cluster.metaserver(id).log().contains(line)));
  }
}
