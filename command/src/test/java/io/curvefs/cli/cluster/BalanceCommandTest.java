package io.curvefs.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.cluster.BalanceSummary;
import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.BalanceLimits;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ServerBalance;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/** The commands, against real metaservers. The simulation tests what a run achieves. */
@Timeout(120)
@Tag("extended")
class BalanceCommandTest {
  private static final int GROUPS = 5;

  @TempDir private static Path directory;

  private static LocalCluster cluster;

  @BeforeAll
  static void start() throws IOException {
    cluster = LocalCluster.start(directory, 3, GROUPS);
    cluster.awaitGroups();
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  private static String servers() {
    return cluster.addresses().stream().map(HostPort::toString).collect(Collectors.joining(","));
  }

  private static int balance(String... arguments) {
    Stream<String> command = Stream.concat(Stream.of("balance"), Stream.of(arguments));
    return Curvefs.run(
        Stream.concat(command, Stream.of("--no-auth", "--meta", servers())).toArray(String[]::new));
  }

  @Test
  void a_stopped_server_is_reported_until_it_returns() throws Exception {
    ServerId first = new ServerId(1);
    cluster.server(first).transferLeadership();
    cluster.stop(first);
    assertThat(Curvefs.run("cluster", "--no-auth", "--meta", servers()))
        .as("one is down")
        .isEqualTo(1);
    cluster.start(first);

    while (Curvefs.run("cluster", "--no-auth", "--meta", servers()) != 0) {
      Thread.sleep(100); // a server that takes a second to respond is reported as down
    }
    assertThat(balance("status")).isZero();
    assertThat(balance("plan", "--json")).isZero();
    assertThat(balance("history")).isZero();
  }

  private static String summary(BalanceReply reply) {
    return new BalanceSummary(reply).text();
  }

  /** The verdict for three servers of which the first leads the only loaded group. */
  private static String verdict(double operations) {
    return summary(
        BalanceReply.newBuilder()
            .addGroups(GroupBalance.newBuilder().setGroup(1).setOperations(operations))
            .addServers(ServerBalance.newBuilder().setServer(1).setOperations(operations))
            .addServers(ServerBalance.newBuilder().setServer(2))
            .addServers(ServerBalance.newBuilder().setServer(3))
            .build());
  }

  @Test
  void an_uneven_load_that_needs_no_step_is_explained() {
    assertThat(verdict(0)).isEqualTo("balanced: the busiest server leads 1.00 times the mean load");
    assertThat(verdict(6))
        .startsWith("balanced: ")
        .contains("3.00 times", "too small to matter", "6.0 ops/s");
    assertThat(verdict(5000))
        .contains("group 1 alone has 5000.0 ops/s")
        .doesNotContain("too small");
  }

  private static ServerBalance.Builder server(int id, long inodes, long planned) {
    return ServerBalance.newBuilder().setServer(id).setInodes(inodes).setInodesPlanned(planned);
  }

  @Test
  void a_plan_shows_its_splits_and_their_gain() {
    BalanceReply reply =
        BalanceReply.newBuilder()
            .addPlanned(
                BalanceStep.newBuilder()
                    .setKind(BalanceStep.Kind.SPLIT)
                    .setGroup(1)
                    .addAllChildren(List.of(4, 5))
                    .setReason("why"))
            .addPlanned(
                BalanceStep.newBuilder()
                    .setKind(BalanceStep.Kind.CREATE)
                    .setGroup(6)
                    .addAllServers(List.of(1, 2)))
            .setGroupsPlanned(1)
            .addServers(server(1, 900, 500))
            .addServers(server(2, 100, 500))
            .addWithoutSplits(server(1, 900, 750))
            .addWithoutSplits(server(2, 100, 250))
            .addObstacles("cannot split group 2: it is on volumes")
            .build();

    assertThat(BalancePlanCommand.text(reply))
        .containsPattern("split +1 +into groups 4 and 5: why")
        .containsPattern("create +6 +1,2")
        .containsPattern("1 +900 -> 500 +90% -> 50%")
        .containsPattern("INODES +1.80 +1.00 +1.50")
        .contains("cannot split group 2")
        .endsWith("1.80 times the mean inodes; 'curvefs balance run' would take 2 steps\n");
  }

  @Test
  void a_run_that_has_lost_a_server_is_not_called_balanced() {
    BalanceReply.Builder reply = BalanceReply.newBuilder();
    reply.addServersBuilder().setServer(1).setHeartbeatAgeMillis(500);
    ServerBalance.Builder lost = reply.addServersBuilder().setServer(2).setAwaitingHeartbeat(true);

    lost.setHeartbeatAgeMillis(1000);
    assertThat(BalanceRunCommand.isOver(reply.build())).isFalse();

    lost.setHeartbeatAgeMillis(10_000);
    assertThat(BalanceRunCommand.isOver(reply.build())).isTrue();
    assertThat(summary(reply.build()))
        .contains("server 2 does not respond")
        .doesNotContain("balanced");
  }

  @Test
  void a_move_that_copies_nothing_is_no_progress() {
    BalanceReply.Builder reply =
        BalanceReply.newBuilder()
            .addInProgress(
                BalanceStep.newBuilder()
                    .setKind(BalanceStep.Kind.MOVE)
                    .setGroup(2)
                    .setFrom(1)
                    .setTo(4));

    assertThat(BalanceRunCommand.stalled(reply.build()))
        .contains("group 2 is being moved from server 1 to 4");
    assertThat(BalanceRunCommand.Progress.of(reply.build()))
        .isEqualTo(BalanceRunCommand.Progress.of(reply.setSpread(2).build()))
        .isNotEqualTo(BalanceRunCommand.Progress.of(reply.clearInProgress().build()));
  }

  @Test
  void a_group_is_split_on_command(@TempDir Path data) throws Exception {
    try (LocalCluster single = LocalCluster.start(data, 1, 1)) {
      single.createFileSystem("train");
      String meta = single.addresses().get(0).toString();
      CoordinateRequest.Builder show =
          CoordinateRequest.newBuilder().setBalance(BalanceRequest.newBuilder().setGroup(1));
      while (single.coordinate(show).getBalance().getHalfCount() == 0) {
        Thread.sleep(100);
      }

      assertThat(Curvefs.run("balance", "split", "1", "--no-auth", "--meta", meta)).isZero();

      BalanceReply after = single.coordinate(show).getBalance();
      assertThat(after.getGroupsList()).map(GroupBalance::getGroup).containsExactly(0, 2, 3);
      assertThat(after.getHistoryList()).map(BalanceStep::getKind).contains(BalanceStep.Kind.SPLIT);
      assertThat(Curvefs.run("balance", "split", "9", "--no-auth", "--meta", meta)).isEqualTo(1);
      assertThat(Curvefs.run("balance", "split", "0", "--no-auth", "--meta", meta)).isEqualTo(1);
    }
  }

  @Test
  void a_run_waits_for_the_groups_that_a_join_adds(@TempDir Path data) throws Exception {
    CoordinateRequest.Builder show =
        CoordinateRequest.newBuilder().setBalance(BalanceRequest.getDefaultInstance());
    try (LocalCluster grown = LocalCluster.start(data, 3, 1)) {
      grown.createFileSystem("train");
      grown.resumeBalancing();
      grown.join(new ServerId(4));
      grown.awaitHeartbeat(new ServerId(4));
      BalanceReply before = grown.coordinate(show).getBalance();
      assertThat(before.getPlannedList())
          .filteredOn(step -> step.getKind() == BalanceStep.Kind.CREATE)
          .hasSize(15);
      assertThat(summary(before)).contains("would take").doesNotContain("balanced");

      String meta =
          grown.addresses().stream().map(HostPort::toString).collect(Collectors.joining(","));
      int exit = Curvefs.run("balance", "run", "--wait", "--no-auth", "--meta", meta);

      BalanceReply after = grown.coordinate(show).getBalance();
      assertThat(after.getGroupsList()).hasSize(17);
      assertThat(after.getGroupsPlanned()).isZero();
      assertThat(exit).isEqualTo(after.getFailedCount() == 0 ? 0 : 1); // a transfer can time out
    }
  }

  private static void makeFiles(LocalMount mount) throws IOException {
    CallerIdentity root = new CallerIdentity(0, 0);
    for (int i = 0; i < 100; i++) {
      ByteString name = ByteString.copyFromUtf8("d" + i);
      mount.vfs.entries().make(root, InodeId.ROOT, name, FileType.DIRECTORY, 0755, 0);
      InodeId parent = mount.vfs.paths().child(InodeId.ROOT, name);
      for (int j = 0; j < 11; j++) {
        ByteString file = ByteString.copyFromUtf8("f" + j);
        mount.vfs.entries().make(root, parent, file, FileType.REGULAR, 0644, 0);
      }
    }
  }

  @Test
  void a_plan_would_spread_the_existing_files_over_added_servers(@TempDir Path data)
      throws Exception {
    try (LocalCluster grown = LocalCluster.start(data, 3, 3)) {
      grown.createFileSystem("train");
      try (LocalMount mount = new LocalMount(grown, "train")) {
        makeFiles(mount);
      }
      grown.resumeBalancing();
      for (int id = 4; id <= 5; id++) {
        grown.join(new ServerId(id));
        grown.awaitHeartbeat(new ServerId(id));
      }
      String meta = "--meta=" + grown.addresses().get(0);
      assertThat(InspectionFixture.run("balance", "plan", meta).out())
          .contains("split ", "WITHOUT SPLITS");

      JsonNode spreads = InspectionFixture.run("balance", "plan", "--json", meta).json();
      assertThat(spreads.at("/spreads/0/now").asDouble()).as("inodes").isGreaterThan(1.3);
      assertThat(spreads.at("/spreads/1/now").asDouble()).as("led inodes").isGreaterThan(1.5);
    }
  }

  /** As it says itself. */
  private static List<Integer> ledBy(ServerId server) {
    try (RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      return rpc
          .call(
              cluster.addresses().get(server.value() - 1),
              RpcMethod.HELLO,
              HelloRequest.getDefaultInstance(),
              HelloReply.class,
              Duration.ofSeconds(30))
          .join()
          .getReplicasList()
          .stream()
          .filter(GroupLoad::getLeader)
          .map(GroupLoad::getGroup)
          .toList();
    }
  }

  @Test
  void a_leader_is_moved_on_command_the_coordinator_too() throws Exception {
    for (int group = 0; group <= 1; group++) {
      for (int server = 1; server <= 3; server++) {
        Instant end = Instant.now().plusSeconds(60);
        do { // an election may move it again
          assertThat(Instant.now()).isBefore(end);
          assertThat(balance("lead", "" + group, "--on", "" + server)).isZero();
        } while (!ledBy(new ServerId(server)).contains(group));
      }
    }
    assertThat(balance("lead", "99", "--on", "1")).isEqualTo(1);
    assertThat(balance("lead", "1", "--on", "4")).isEqualTo(1);
  }

  @Test
  void limits_are_changed_one_by_one() throws Exception {
    assertThat(balance("config", "--lost-after", "20m", "--move-rate", "50M")).isZero();
    assertThat(
            balance("config", "--disk-max=70%", "--move-rate=none", "--auto-split=off", "--json"))
        .isZero();
    assertThat(balance("config", "--replicas", "2")).isEqualTo(1);
    assertThat(balance("config", "--disk-max", "much")).isEqualTo(1);
    assertThat(
            cluster
                .coordinate(
                    CoordinateRequest.newBuilder()
                        .setBalanceLimits(BalanceLimits.getDefaultInstance()))
                .getBalanceLimits())
        .isEqualTo(
            BalanceLimits.newBuilder()
                .setLostAfterSeconds(1200)
                .setReplicas(3)
                .setDiskPercentMax(70)
                .setMoveBytesPerSecond(0)
                .setAutoSplit(false)
                .build());
  }
}
