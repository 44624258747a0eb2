package io.curvefs.metaserver.disks;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Copies of the data directories of a cluster that server 1 leads. They contain the servers'
 * addresses, so only one cluster at a time can start from them.
 *
 * @param acknowledged the files in {@link Age#KILLED}
 */
record ClusterTemplate(Path directory, List<HostPort> addresses, List<String> acknowledged) {
  /** The files of {@link Age#KILLED} that are in the tables of the rows. */
  static final int FILES_IN_ROWS = 50;

  /** The files of {@link Age#OLD}. The log of {@link Age#KILLED} begins after a gap. */
  static final int FILES_IN_OLD_COPY = 20;

  enum Age {
    /** Too old to catch up from the others' logs, and of an earlier term. */
    OLD,
    /**
     * Some files are only in the tables and the snapshot, some also in the log's tables, and the
     * last ones only in the write-ahead log.
     */
    KILLED,
    /** Has a few more writes. */
    LATER
  }

  static ClusterTemplate create(Path directory, int servers) throws IOException {
    List<HostPort> addresses =
        Stream.generate(() -> new HostPort("127.0.0.1", FreePorts.pair())).limit(servers).toList();
    ClusterTemplate copies = new ClusterTemplate(directory, addresses, List.of());
    try (SupervisedCluster cluster = new SupervisedCluster(directory, addresses, List.of())) {
      for (int server = 1; server <= servers; server++) {
        cluster.start(server);
      }
      cluster.createFileSystem();
      cluster.createFiles(FILES_IN_OLD_COPY);
      cluster.takeSnapshots();
      copies.save(cluster, Age.OLD);

      cluster.stop(1);
      cluster.start(1);
      cluster.awaitReady();
      SupervisedCluster.GROUPS.forEach(group -> cluster.makeLeader(1, group));
      for (int snapshot = 0; snapshot < 2; snapshot++) { // JRaft keeps the log since the previous
        cluster.createFiles(10);
        cluster.takeSnapshots();
      }
      cluster.createFiles(10);
      cluster.checkUntilSound(); // which flushes the rows and the log
      cluster.createFiles(30);
      assertThat(cluster.firstLogIndex(1, SupervisedCluster.DATA_GROUP)).isGreaterThan(30);
      copies.save(cluster, Age.KILLED);
      List<String> acknowledged = cluster.acknowledged();

      cluster.createFiles(1);
      copies.save(cluster, Age.LATER);
      return new ClusterTemplate(directory, addresses, acknowledged);
    }
  }

  private void save(SupervisedCluster cluster, Age age) throws IOException {
    cluster.awaitReady();
    // Read first, because the copies are not of one moment and none may remember a later one.
    Map<Path, byte[]> reports = new HashMap<>();
    for (int server : cluster.running()) {
      for (int other : cluster.running()) {
        if (other != server) {
          Path report = cluster.peerReport(other, server);
          cluster.await("a report", () -> Files.exists(report));
          reports.put(
              copy(age, server).resolve(cluster.data(server).relativize(report)),
              Files.readAllBytes(report));
        }
      }
    }
    for (int server : cluster.running()) {
      Directories.copy(cluster.data(server), copy(age, server));
      assertThat(StoredKind.unknownIn(copy(age, server))).as("files of no StoredKind").isEmpty();
    }
    for (Map.Entry<Path, byte[]> report : reports.entrySet()) {
      Files.write(report.getKey(), report.getValue());
    }
  }

  Path copy(Age age, int server) {
    return directory.resolve(age + "-" + server);
  }

  /** Returns a cluster whose servers have all been killed. */
  SupervisedCluster killedCluster(Path target) throws IOException {
    SupervisedCluster cluster = new SupervisedCluster(target, addresses, acknowledged);
    for (int server = 1; server <= addresses.size(); server++) {
      Directories.copy(copy(Age.KILLED, server), cluster.data(server));
    }
    return cluster;
  }
}
