package io.curvefs.metaserver.disks;

import static io.curvefs.metaserver.disks.SupervisedCluster.DATA_GROUP;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.disks.DiskFaultCell.Situation;
import io.curvefs.metaserver.disks.SupervisedCluster.Refusal;
import io.curvefs.proto.HistoryPosition;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * A directory returns to a recent copy, while a mount remembers the files that were created since.
 * Either all files survive, or a server refuses to start, or the mount is refused.
 */
record RollbackCell(Victims victims, StoredKind kind) {
  static final List<StoredKind> KINDS =
      List.of(StoredKind.DATA_DIRECTORY, StoredKind.LOG_DIRECTORY, StoredKind.VOTE_DIRECTORY);

  enum Victims {
    ALONE(1),
    ALL_THREE(3),
    /** Server 1 starts after the lagging server 3, while the only complete copy is down. */
    AFTER_LAGGING_PEER(3),
    BEFORE_LAGGING_PEER(3);

    final int servers;

    Victims(int servers) {
      this.servers = servers;
    }
  }

  /** Three old votes need a rebuild, which {@code ALONE} covers. */
  boolean exists() {
    return victims != Victims.ALL_THREE || kind == StoredKind.DATA_DIRECTORY;
  }

  String run(ClusterTemplate template, SupervisedCluster cluster) throws IOException {
    List<Integer> all = List.of(1, 2, 3).subList(0, victims.servers);
    for (int server : all) {
      Directories.copy(cluster.data(server), copy(cluster, server));
      cluster.start(server);
    }
    cluster.createFiles(3);
    return victims == Victims.ALONE || victims == Victims.ALL_THREE
        ? rollBackAll(cluster, all)
        : rollBackOne(cluster);
  }

  private static Path copy(SupervisedCluster cluster, int server) {
    return cluster.data(server).resolveSibling("copy-" + server);
  }

  private void putBack(SupervisedCluster cluster, int server) throws IOException {
    Path root = cluster.data(server);
    for (Path entry : kind.in(root)) {
      Directories.copy(copy(cluster, server).resolve(root.relativize(entry)), entry);
    }
  }

  private String rollBackAll(SupervisedCluster cluster, List<Integer> all) throws IOException {
    HistoryPosition seen = cluster.seenByMount();
    all.forEach(cluster::stop);
    all.forEach(cluster::start);
    assertThat(cluster.serves(seen)).as("after a restart").isTrue();
    all.forEach(cluster::stop);
    for (int server : all) {
      putBack(cluster, server);
    }
    try {
      all.forEach(cluster::start);
    } catch (Refusal refusal) {
      assertThat(kind).isNotEqualTo(StoredKind.DATA_DIRECTORY);
      assertThat(refusal).hasMessageContaining("curvefs cluster rebuild");
      int survivors = cluster.acknowledged().size();
      return "refused, and "
          + new DiskFaultCell(Situation.ALONE_STOPPED, kind, DiskFault.OLD_COPY)
              .rebuild(cluster, survivors);
    }
    assertThat(kind).isNotEqualTo(StoredKind.VOTE_DIRECTORY);
    assertThat(cluster.serves(seen)).as("the mount").isFalse();
    cluster.createFiles(20);
    assertThat(cluster.seenByMount().getIndex()).isGreaterThan(seen.getIndex());
    assertThat(cluster.serves(seen)).as("the mount, once the log is as long again").isFalse();
    assertThat(cluster.exits()).as("a mount's word stops no server").isEmpty();
    return "the mount is refused";
  }

  private String rollBackOne(SupervisedCluster cluster) throws IOException {
    cluster.awaitReady();
    cluster.awaitRemembered(1, 3);
    cluster.stop(3);
    cluster.createFiles(3);
    HistoryPosition seen = cluster.seenByMount();
    cluster.stop(1);
    cluster.stop(2);
    putBack(cluster, 1);
    (victims == Victims.AFTER_LAGGING_PEER ? List.of(3, 1) : List.of(1, 3)).forEach(cluster::start);
    cluster.awaitDamage();
    assertThat(cluster.leads(3, DATA_GROUP)).isFalse();
    cluster.start(2);
    DiskFaultCell.assertEachReplicaHasAllFiles(cluster, 1);
    assertThat(cluster.serves(seen)).as("the mount").isTrue();
    assertThat(DiskFaultCell.damageRecords(cluster.data(2))).isEmpty();
    assertThat(DiskFaultCell.damageRecords(cluster.data(3))).isEmpty();
    return "repaired";
  }
}
