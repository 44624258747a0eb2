package io.curvefs.simulation.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.Inode;
import io.curvefs.simulation.SimulatedCluster;
import java.util.HashMap;
import java.util.Map;

/**
 * Checks that an inode number never denotes two files. Each file has an owner of its own, which
 * identifies it in every backup.
 */
final class InodeIdentities {
  private final Map<InodeId, Integer> owners = new HashMap<>();
  private int lastOwner;

  int newOwner() {
    return ++lastOwner;
  }

  void check(Attributes seen) {
    assertThat(seen.uid())
        .as("the file that inode number %s denotes", seen.id())
        .isEqualTo(owners.computeIfAbsent(seen.id(), id -> seen.uid()));
  }

  /** Checks all stored inodes of a file system. */
  void check(SimulatedCluster cluster, int fileSystem) {
    for (RaftGroupId group : cluster.dataGroups()) {
      cluster
          .rows(group)
          .forEachRow(
              RowKeys.inodes(fileSystem), row -> check(Attributes.of(row.parse(Inode.parser()))));
    }
  }
}
