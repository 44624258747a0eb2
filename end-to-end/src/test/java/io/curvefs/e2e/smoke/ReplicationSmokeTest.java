package io.curvefs.e2e.smoke;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.FileOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Metaservers join, leave and die under one mount. Each test continues with the servers that the
 * previous one has left, so run the whole class.
 */
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ReplicationSmokeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private static final List<String> written = new ArrayList<>();
  private static Cluster cluster;
  private static Mount mount;

  @BeforeAll
  static void start() {
    cluster = new Cluster(3, List.of("--groups", "2"));
    cluster.createFileSystem(Storage.BUCKET, "train");
    mount = cluster.mount("train", "cache_size=0");
    awaitHealth();
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @Test
  @Order(1)
  @Covers({
    "balance pause",
    "balance lead",
    "balance status",
    "balance plan",
    "balance run",
    "balance history",
    "balance resume",
    "balance config"
  })
  void the_balancer_spreads_leaders_that_were_put_on_one_server() {
    cluster.balance("pause").ok();
    assertThat(balance("status").has("paused_since")).isTrue();
    leadAllGroupsOn(1);
    writeAndCheckAll("one-leader");
    Await.until("a plan", TIMEOUT, () -> !balance("plan").get("steps").isEmpty());
    int earlierSteps = balance("history").size();

    cluster.balanceAndWait();

    assertThat(balance("status").findValuesAsString("leader")).containsAnyOf("2", "3");
    assertThat(balance("history")).hasSizeGreaterThan(earlierSteps);
    cluster.balance("resume").ok();
    assertThat(balance("status").has("paused_since")).isFalse();
    cluster.balance("config", "--lost-after", "20m").ok();
    assertThat(balance("config").get("lost_after_seconds").asInt()).isEqualTo(1200);
    writeAndCheckAll("balanced");
  }

  @Test
  @Order(2)
  @Covers("cluster check")
  void a_check_finds_that_all_replicas_agree() {
    assertThat(cluster.members("check").ok().out())
        .containsPattern("0 +3 +[1-9][0-9]* +ok")
        .contains("no damage found in 9 replicas");
    assertThat(cluster.members().ok().out()).containsPattern("oldest replica check: \\w+ ago\n");
  }

  @Test
  @Order(3)
  @Covers({"metaserver", "balance move", "cluster remove", "cluster"})
  void a_new_server_takes_the_replicas_of_one_that_is_removed() {
    cluster.balance("pause").ok(); // from here on, only the tests move leaders and replicas
    cluster.join();

    cluster.balance("move", 1, "--from", 1, "--to", 4, "--wait").ok();
    assertThat(balance("status").at("/groups/1/servers"))
        .map(JsonNode::asInt)
        .containsExactlyInAnyOrder(2, 3, 4);
    cluster.members("remove", 1).ok();

    Await.until("the exit of server 1", TIMEOUT, () -> !cluster.metaserver(1).isAlive());
    assertHealthyOn(2, 3, 4);
    writeAndCheckAll("removed");
  }

  @Test
  @Order(4)
  void an_open_file_survives_the_kill_of_its_leader() throws IOException {
    leadAllGroupsOn(2);
    try (FileOutputStream file = new FileOutputStream(mount.path("open").toFile())) {
      file.write('a');
      file.getFD().sync();
      cluster.metaserver(2).kill();
      file.write('b');
    }

    writeAndCheckAll("killed");
    assertThat(mount.path("open")).hasContent("ab");
  }

  @Test
  @Order(5)
  @Covers("cluster replace")
  void a_dead_server_is_replaced() {
    cluster.join();

    // The command is rejected until the server has been silent for ten seconds.
    Await.until("the replacement", TIMEOUT, () -> cluster.members("replace", 2).exit() == 0);

    assertHealthyOn(3, 4, 5);
    writeAndCheckAll("replaced");
  }

  @Test
  @Order(6)
  @Covers("balance split")
  void a_group_is_split_under_a_running_mount() {
    // The command is rejected while a backup is being taken, or a new replica catches up.
    Await.until("the split", TIMEOUT, () -> cluster.balance("split", 1).exit() == 0);

    assertThat(balance("status").get("groups"))
        .map(group -> group.get("id").asInt())
        .containsExactly(0, 2, 3, 4);
    assertHealthyOn(3, 4, 5);
    writeAndCheckAll("split");
  }

  @Test
  @Order(7)
  @Covers("cluster rebuild")
  void the_cluster_is_rebuilt_from_its_last_server() {
    leadAllGroupsOn(3); // a leader has every committed change
    List.of(3, 4, 5).forEach(id -> cluster.metaserver(id).kill());

    curvefs("cluster", "rebuild", "--data-dir", cluster.dataDirectory(3), "--yes").ok();
    cluster.startMetaserver(3);

    writeAndCheckAll("rebuilt");
    cluster.fsck("train", "--read").ok();
  }

  /** Writes a file in a new directory, and reads all such files without the mount's caches. */
  private static void writeAndCheckAll(String name) {
    Shell.bash(mount.root(), "mkdir %1$s; echo %1$s > %1$s/file".formatted(name));
    written.add(name);
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "cat */file").lines())
        .containsExactlyInAnyOrderElementsOf(written);
  }

  private static void leadAllGroupsOn(int server) {
    for (JsonNode group : balance("status").get("groups")) {
      cluster.balance("lead", group.get("id").asInt(), "--on", server).ok();
    }
    Await.until(
        "server " + server + " to lead all groups",
        TIMEOUT,
        () ->
            balance("status")
                .get("groups")
                .valueStream()
                .allMatch(group -> group.path("leader").asInt(0) == server));
  }

  private static void awaitHealth() {
    Await.until("a healthy cluster", TIMEOUT, () -> cluster.members().exit() == 0);
  }

  private static void assertHealthyOn(Integer... servers) {
    awaitHealth();
    assertThat(balance("status").get("groups"))
        .isNotEmpty()
        .allSatisfy(
            group ->
                assertThat(group.get("servers"))
                    .map(JsonNode::asInt)
                    .containsExactlyInAnyOrder(servers));
  }

  private static JsonNode balance(String subcommand) {
    return JsonMapper.shared().readTree(cluster.balance(subcommand, "--json").ok().out());
  }
}
