package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.WorkUnderWay;
import io.curvefs.proto.BalanceReply;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.GroupBalance;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Metaservers come, go, move and die while a mount works: it sees no error, and loses nothing. */
@Timeout(1200)
@Tag("extended")
class GrowingClusterTest {
  private static final Duration SOON = Duration.ofSeconds(180);

  /** Until the others see that a leader is gone, and have another. */
  private static final Duration ELECTION_MAX = Duration.ofSeconds(6);

  private static final Path SAMPLES = Checkout.HOME.resolve("end-to-end/src/test/resources/stored");

  private static void awaitHealth(Cluster cluster) {
    Await.until("health", SOON, () -> cluster.members().exit() == 0);
  }

  private static void join(Cluster cluster, int more) {
    for (int i = 0; i < more; i++) {
      cluster.join();
    }
    cluster.balanceAndWait();
  }

  private static void remove(Cluster cluster, int id) {
    cluster.members("remove", id).ok();
    Await.until("the end of metaserver " + id, SOON, () -> !cluster.metaserver(id).isAlive());
  }

  private static BalanceReply balance(Cluster cluster) throws IOException {
    List<HostPort> servers =
        Stream.of(cluster.addresses().split(",")).map(HostPort::parse).toList();
    try (AdminClient client = new AdminClient(servers)) {
      return client
          .callCoordinator(
              CoordinateRequest.newBuilder()
                  .setBalance(BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.SHOW)),
              SOON)
          .getBalance();
    }
  }

  private static int leaderOf(Cluster cluster, int group) throws IOException {
    return balance(cluster).getGroupsList().stream()
        .filter(one -> one.getGroup() == group)
        .mapToInt(GroupBalance::getLeader)
        .sum();
  }

  private static boolean hasReplicas(Cluster cluster, int server) throws IOException {
    return balance(cluster).getGroupsList().stream()
        .anyMatch(group -> group.getServersList().contains(server));
  }

  @Test
  void inodes_add_groups_and_a_running_mount_uses_them() throws Exception {
    assertInodesAddGroups(1);
  }

  @Test
  @Tag("long")
  void inodes_add_groups_on_three_servers() throws Exception {
    assertInodesAddGroups(3);
  }

  private static void assertInodesAddGroups(int servers) throws Exception {
    try (Cluster cluster = new Cluster(servers, List.of(), "-Dcurvefs.group_inodes_max=100")) {
      cluster.createFileSystem(Storage.BUCKET, "train");
      Mount mount = cluster.mount("train");
      Shell.bash(mount.root(), "mkdir old; touch old/{1..300}");
      Await.until(
          "groups to be planned or added",
          SOON,
          () -> balance(cluster).getGroupsPlanned() > 0 || balance(cluster).getGroupsCount() > 4);

      cluster.balanceAndWait();

      Await.until(
          "new directories in each new group",
          SOON,
          () -> {
            Shell.bash(mount.root(), "echo data > $(mktemp -d new-XXXXXX)/file; sleep 0.5");
            return balance(cluster).getGroupsList().stream()
                .filter(group -> group.getGroup() > 3)
                .allMatch(group -> group.getInodes() > 0);
          });
      BalanceReply grown = balance(cluster);
      assertThat(grown.getGroupsPlanned()).isZero();
      assertThat(grown.getGroupsList())
          .hasSize(1 + 6)
          .allMatch(group -> group.getServersCount() == servers);
      mount.dropCaches();
      assertThat(Shell.bash(mount.root(), "cat new-*/file").lines()).containsOnly("data");
      cluster.fsck("train").ok();
    }
  }

  /** Data of a commit that users have: see the scripts beside it. */
  @Test
  @Tag("long")
  void one_metaserver_of_an_earlier_version_becomes_three_then_five_then_three_others()
      throws Exception {
    Path sample = Path.of("/var/tmp/curvefs-sample");
    Shell.bash(
        sample.getParent(), "rm -rf curvefs-sample; tar -xzf " + SAMPLES.resolve("615ea76.tar.gz"));
    Daemon s3 = startBucketOf(sample);
    try (Cluster cluster = new Cluster(sample.resolve("meta"))) {
      cluster.createFileSystem("work");
      Mount mount = cluster.mount("work");
      try (WorkUnderWay work = new WorkUnderWay(mount, 600)) {
        work.during("nothing", () -> {});
        work.during("one becomes three", () -> join(cluster, 2));
        awaitHealth(cluster);
        work.during("three become five", () -> join(cluster, 2));
        awaitHealth(cluster);
        work.during("1 leaves", () -> remove(cluster, 1));
        work.during("2 leaves", () -> remove(cluster, 2));
        work.during("6 comes", () -> join(cluster, 1));
        work.during("3 leaves", () -> remove(cluster, 3));
        awaitHealth(cluster);
        work.finish(cluster.mount("work"));
      }
      for (String stored : List.of("train", "fast")) {
        Mount old = cluster.mount(stored);
        Shell.bash(
            sample,
            "home=%s work=x; . %s; diff %s.list <(list %s)"
                .formatted(Checkout.HOME, SAMPLES.resolve("sample.sh"), stored, old.root()));
      }
    } finally {
      s3.kill();
      Shell.bash(sample.getParent(), "rm -rf curvefs-sample");
    }
  }

  /** Its address is part of what is stored. */
  private static Daemon startBucketOf(Path sample) {
    return Daemon.start(
        sample.resolve("s3.log"),
        "serving S3",
        List.of(
            "s3",
            "--data",
            sample.resolve("s3"),
            "--bucket",
            "sample",
            "--listen",
            "127.0.0.1:26900",
            "--access-key",
            "sample",
            "--secret-key",
            "sample-secret"));
  }

  @Test
  @Tag("long")
  void servers_that_move_or_die_are_made_good() throws Exception {
    try (Cluster cluster = new Cluster(3)) {
      cluster.createFileSystem("train");
      Mount mount = cluster.mount("train");
      awaitHealth(cluster);
      try (WorkUnderWay work = new WorkUnderWay(mount, 600)) {
        work.during("nothing", () -> {});
        for (int id = 1; id <= 3; id++) {
          int moved = id;
          work.during(
              id + " goes to another address",
              () -> {
                cluster.metaserver(moved).stop();
                cluster.startElsewhere(moved);
                awaitHealth(cluster);
              });
        }
        work.during("three become five", () -> join(cluster, 2));
        awaitHealth(cluster);

        int leader = leaderOf(cluster, 0);
        work.during(
            "the coordinator's leader " + leader + " dies in the middle of moves",
            ELECTION_MAX,
            () -> {
              int leaves = leader == 5 ? 4 : 5;
              CompletableFuture<Void> leaving =
                  CompletableFuture.runAsync(() -> remove(cluster, leaves));
              Await.until("a move", SOON, () -> balance(cluster).getInProgressCount() > 0);
              cluster.metaserver(leader).kill();
              cluster.startMetaserver(leader);
              leaving.join();
            });
        awaitHealth(cluster);

        cluster.balance("config", "--lost-after", "1m").ok();
        // The run may have split group 1, so this takes the first data group that exists now.
        int lost = balance(cluster).getGroups(1).getLeader();
        work.during(
            lost + " is lost for good",
            ELECTION_MAX,
            () -> {
              cluster.metaserver(lost).kill();
              Await.until("new replicas", SOON, () -> !hasReplicas(cluster, lost));
            });
        cluster.members("replace", lost).ok();
        awaitHealth(cluster);
        work.finish(cluster.mount("train"));
      }
    }
  }
}
