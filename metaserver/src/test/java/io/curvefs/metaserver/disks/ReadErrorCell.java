package io.curvefs.metaserver.disks;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.disks.SupervisedCluster.Refusal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * Reads of one kind of file fail with EIO for a while, on all servers at once, as with shared
 * network storage. No byte changes, so every replica must resume without a repair.
 */
record ReadErrorCell(StoredKind kind) {
  static final List<StoredKind> KINDS =
      List.of(StoredKind.ROWS_MANIFEST, StoredKind.SNAPSHOT_MANIFEST, StoredKind.LOG_MANIFEST);

  /** Its first bytes are not mapped, so reading them fails with EIO. */
  private static final Path UNREADABLE = Path.of("/proc/self/mem");

  String run(ClusterTemplate template, SupervisedCluster cluster) throws IOException {
    List<Integer> servers = IntStream.rangeClosed(1, template.addresses().size()).boxed().toList();
    if (kind == StoredKind.SNAPSHOT_MANIFEST) { // only a check reads it
      servers.forEach(cluster::start);
      cluster.awaitReady();
    }
    Map<Path, Path> hidden = new HashMap<>();
    for (int server : servers) {
      for (Path file : kind.in(cluster.data(server))) {
        if (!file.startsWith(cluster.data(server).resolve("groups/0"))) {
          hidden.put(
              file,
              Files.move(file, cluster.data(server).resolveSibling("hidden-" + hidden.size())));
          Files.createSymbolicLink(file, UNREADABLE);
        }
      }
    }
    if (kind == StoredKind.SNAPSHOT_MANIFEST) {
      cluster.startCheck(SupervisedCluster.DATA_GROUP);
      cluster.awaitDamage();
    } else {
      for (int server : servers) {
        try {
          cluster.start(server);
        } catch (Refusal refusal) {
          assertThat(refusal)
              .hasMessageContainingAll("Input/output error", "start this server again");
        }
      }
    }
    for (Map.Entry<Path, Path> file : hidden.entrySet()) {
      Files.move(file.getValue(), file.getKey(), StandardCopyOption.ATOMIC_MOVE);
    }
    servers.stream().filter(server -> !cluster.running().contains(server)).forEach(cluster::start);

    DiskFaultCell.assertEachReplicaHasAllFiles(cluster, 1);
    for (int server : servers) {
      assertThat(DiskFaultCell.damageRecords(cluster.data(server))).isEmpty();
    }
    return "resumed with all files";
  }
}
