package io.curvefs.metaserver.disks;

import static io.curvefs.metaserver.disks.SupervisedCluster.DATA_GROUP;
import static io.curvefs.metaserver.disks.SupervisedCluster.GROUPS;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.disks.ClusterTemplate.Age;
import io.curvefs.metaserver.disks.SupervisedCluster.Refusal;
import io.curvefs.metaserver.disks.SupervisedCluster.ServesDamaged;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.rebuild.ClusterRebuild;
import io.curvefs.metaserver.rebuild.RebuildReport;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BinaryOperator;

/** One fault in one kind of file, on one server of a cluster. */
record DiskFaultCell(Situation situation, StoredKind kind, DiskFault fault) {
  private static final int UP_TO_DATE = 2;
  private static final int LAGGING = 3;

  /** The role of the server with the bad disk, and whether it runs when the fault occurs. */
  enum Situation {
    ALONE_STOPPED(1, 1),
    ALONE_RUNNING(1, 1),
    LEADER_STOPPED(3, 1),
    LEADER_RUNNING(3, 1),
    FOLLOWER_STOPPED(3, 2),
    FOLLOWER_RUNNING(3, 2),
    /** The server starts with the lagging peer, before the only other one that has all files. */
    LAGGING_PEER_STOPPED(3, 1),
    /** The server leads, and the lagging peer returns and needs its snapshot. */
    LAGGING_PEER_RUNNING(3, 1);

    final int servers;
    private final int victim;

    Situation(int servers, int victim) {
      this.servers = servers;
      this.victim = victim;
    }

    private boolean isRunning() {
      return name().endsWith("RUNNING");
    }

    private boolean hasLaggingPeer() {
      return name().startsWith("LAGGING");
    }
  }

  /** A single server has no peers, and {@link RollbackCell} has its old data directory. */
  boolean exists() {
    return fault.appliesTo(kind)
        && !(situation.servers == 1
            && (kind == StoredKind.DATA_DIRECTORY || kind == StoredKind.PEER_REPORT));
  }

  /**
   * Whether the cell runs unless others are selected. With three servers, each fault in each kind
   * of file strikes a stopped and a running server, whose roles take turns. The loss of a directory
   * always meets the lagging peer too, because it leaves the least evidence.
   */
  @SuppressWarnings("EnumOrdinal") // any order of the constants gives a rotation
  boolean runsByDefault() {
    List<String> roles = List.of("LEADER", "FOLLOWER", "LAGGING_PEER");
    int turn = kind.ordinal() + fault.ordinal() + (situation.isRunning() ? 1 : 0);
    return situation.servers == 1
        || situation.name().startsWith(roles.get(turn % roles.size()))
        || (kind.isDirectory() && situation.hasLaggingPeer());
  }

  /** Runs the cell, and returns how the cluster has coped. */
  String run(ClusterTemplate template, SupervisedCluster cluster) throws IOException {
    try {
      if (situation.hasLaggingPeer()) {
        Directories.copy(template.copy(Age.OLD, LAGGING), cluster.data(LAGGING));
        for (int server = 1; server < LAGGING; server++) { // it has never been further
          Files.deleteIfExists(cluster.peerReport(LAGGING, server));
        }
      }
      if (situation.isRunning()) {
        damageRunning(template, cluster);
      } else {
        damageStopped(template, cluster);
      }
      assertEachReplicaHasAllFiles(cluster, situation.victim);
    } catch (Refusal refusal) {
      return judge(refusal, cluster);
    } catch (ServesDamaged damage) {
      assertThat(situation.servers).as("only the last copy may serve: %s", damage).isOne();
      int served = cluster.countServed();
      cluster.stop(1);
      return "served %d files, and %s"
          .formatted(served, rebuild(cluster, Math.max(served, survivorsMin(cluster))));
    }
    for (int server : cluster.running()) {
      if (server != situation.victim) {
        assertThat(damageRecords(cluster.data(server))).as("of a sound server").isEmpty();
      }
    }
    return damageRecords(cluster.data(situation.victim)).isEmpty() ? "unharmed" : "repaired";
  }

  private void damageStopped(ClusterTemplate template, SupervisedCluster cluster)
      throws IOException {
    damage(template, cluster);
    // The lagging peer is as old as the copy, so only the third server knows of a later state.
    boolean needsWitness = kind == StoredKind.DATA_DIRECTORY && fault == DiskFault.OLD_COPY;
    if (situation.hasLaggingPeer() && !needsWitness) {
      cluster.start(LAGGING);
      cluster.start(situation.victim);
      allowElection(cluster);
    } else if (situation.hasLaggingPeer()) {
      cluster.start(UP_TO_DATE);
      cluster.start(situation.victim);
    }
    startOthers(cluster);
    if (!cluster.running().contains(situation.victim)) {
      cluster.start(situation.victim);
    }
  }

  /** Gives the running servers the time to elect a leader, which would drop what it lacks. */
  private static void allowElection(SupervisedCluster cluster) {
    Deadline deadline = Deadline.in(Duration.ofMillis(5L * SupervisedCluster.ELECTION_MILLIS));
    while (!deadline.hasPassed()
        && cluster.running().stream().noneMatch(server -> cluster.leads(server, DATA_GROUP))) {
      LockSupport.parkNanos(200_000_000);
    }
  }

  private void damageRunning(ClusterTemplate template, SupervisedCluster cluster)
      throws IOException {
    for (int server = 1; server <= situation.servers; server++) {
      if (server != LAGGING || !situation.hasLaggingPeer()) {
        cluster.start(server);
      }
    }
    GROUPS.forEach(group -> cluster.makeLeader(1, group));
    cluster.createFiles(5);
    cluster.awaitReady();
    // A directory returns to an old state with its machine, while the other servers continue.
    boolean restarts = fault == DiskFault.OLD_COPY || kind == StoredKind.DATA_DIRECTORY;
    if (restarts) {
      cluster.stop(situation.victim);
    }
    damage(template, cluster);
    if (restarts) {
      cluster.start(situation.victim);
    }
    startOthers(cluster);
    cluster.createFiles(2);
    if (!restarts) {
      cluster.checkUntilSound();
      cluster.stop(situation.victim); // the next start reads files that a running server does not
      cluster.start(situation.victim);
    }
  }

  private void startOthers(SupervisedCluster cluster) {
    for (int server = 1; server <= situation.servers; server++) {
      if (server != situation.victim && !cluster.running().contains(server)) {
        cluster.start(server);
      }
    }
  }

  /**
   * Damages the largest file of the kind in each group. On a single server it spares the
   * coordinator, whose refusal would hide what happens to the files.
   */
  private void damage(ClusterTemplate template, SupervisedCluster cluster) throws IOException {
    Path root = cluster.data(situation.victim);
    Map<Path, Path> largest = new HashMap<>();
    for (Path entry : kind.in(root)) {
      if (!entry.toString().endsWith(".new")
          && (situation.servers > 1 || !entry.startsWith(root.resolve("groups/0")))) {
        largest.merge(
            kind == StoredKind.BOOKKEEPING || kind.isDirectory() ? entry : entry.getParent(),
            entry,
            BinaryOperator.maxBy(Comparator.comparingLong(file -> file.toFile().length())));
      }
    }
    assertThat(largest).as("the files of kind %s", kind).isNotEmpty();
    for (Path entry : largest.values()) {
      fault.apply(entry, template.copy(Age.OLD, situation.victim).resolve(root.relativize(entry)));
    }
  }

  private String judge(Refusal refusal, SupervisedCluster cluster) throws IOException {
    assertThat(refusal)
        .hasMessageContaining(cluster.data(situation.victim).toString())
        .hasMessageContaining("damaged")
        .hasMessageContaining("docs/operating/recover.md");
    if (kind == StoredKind.IDENTITY) {
      assertThat(refusal).hasMessageContaining("identity.properties");
      if (situation.servers > 1) {
        startOthers(cluster);
        assertEachReplicaHasAllFiles(cluster, LAGGING);
      }
      return "refused";
    }
    assertThat(situation.servers).as("a sound majority must repair: %s", refusal).isOne();
    assertThat(refusal).hasMessageContaining("curvefs cluster rebuild");
    return "refused, and " + rebuild(cluster, survivorsMin(cluster));
  }

  /** Follows the advice of a single server, and checks how much survives. */
  String rebuild(SupervisedCluster cluster, int survivorsMin) throws IOException {
    RebuildReport report;
    try (DataDirectory directory = DataDirectory.openStopped(cluster.data(1));
        ClusterRebuild rebuild = new ClusterRebuild(directory, Scheduler.SYSTEM)) {
      report = rebuild.prepare(List.of(), rows -> {});
      rebuild.commit();
    } catch (IOException e) {
      assertThat(kind)
          .as("only a group without any file is given up: %s", e)
          .isEqualTo(StoredKind.GROUP_DIRECTORY);
      assertThat(e).hasMessageContainingAll("'curvefs recover'", "'curvefs restore'");
      return "needs a backup";
    }
    cluster.start(1);
    cluster.checkUntilSound();
    List<String> all = cluster.acknowledged();
    List<String> files = cluster.listFiles().stream().filter(all::contains).toList();
    assertThat(files.size()).as("the files that survive").isGreaterThanOrEqualTo(survivorsMin);
    if (files.size() < all.size()) {
      assertThat(report.damage()).as("the report of a rebuild that loses files").isNotEmpty();
    }
    if (files.size() < all.size() && report.salvage() == null) {
      assertThat(files).as("an earlier state").isEqualTo(all.subList(0, files.size()));
    }
    return "rebuilt with %d of %d files".formatted(files.size(), all.size());
  }

  /**
   * The rows and the snapshot are separate copies, so files are lost only with a part of the log,
   * or if both copies are older than its first entry.
   */
  private int survivorsMin(SupervisedCluster cluster) {
    if (kind == StoredKind.GROUP_DIRECTORY && fault == DiskFault.OLD_COPY) {
      return ClusterTemplate.FILES_IN_OLD_COPY;
    }
    if (kind.name().startsWith("LOG_")) {
      return ClusterTemplate.FILES_IN_ROWS;
    }
    return cluster.acknowledged().size();
  }

  /** Lists the files on one server. The check proves that the others have the same rows. */
  static void assertEachReplicaHasAllFiles(SupervisedCluster cluster, int server) {
    cluster.checkUntilSound();
    cluster.makeLeader(server, DATA_GROUP);
    List<String> files = cluster.listFiles();
    assertThat(cluster.acknowledged().stream().filter(name -> !files.contains(name)).count())
        .as("the acknowledged files that are lost")
        .isZero();
  }

  /** Returns the markers of damage in a data directory, including those of repairs. */
  static List<Path> damageRecords(Path root) throws IOException {
    return Directories.walk(root).stream().filter(entry -> entry.endsWith("damaged")).toList();
  }
}
