package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A fourth metaserver, under a mount that works. */
@Timeout(120)
@Tag("extended")
class ClusterGrowthTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);
  private static final ByteString FILE = ByteString.copyFromUtf8("file");
  private static final int FIRST_PARTITIONS = 24;

  @TempDir private Path directory;

  private static boolean isNew(InodeId inode) {
    return inode.partition() >= FIRST_PARTITIONS;
  }

  /** Until some lie in new partitions. */
  private static void makeDirectories(LocalMount mount, List<InodeId> directories)
      throws IOException {
    while (directories.stream().filter(ClusterGrowthTest::isNew).count() < 3) {
      ByteString name = ByteString.copyFromUtf8("d" + directories.size());
      InodeId made =
          mount.vfs.entries().make(CALLER, InodeId.ROOT, name, FileType.DIRECTORY, 0755, 0).id();
      assertThat(made.partition())
          .as("known to a mount that asks only after a beat")
          .isLessThan(mount.meta.fileSystem().getPartitionGroupsCount());
      mount.vfs.entries().make(CALLER, made, FILE, FileType.REGULAR, 0644, 0);
      directories.add(made);
      mount.meta.heartbeatNow();
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
    }
  }

  @Test
  void new_directories_of_an_old_file_system_come_to_lie_in_new_groups() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.resumeBalancing();
      cluster.createFileSystem("train");
      List<InodeId> directories = new ArrayList<>();
      try (LocalMount mount = new LocalMount(cluster, "train")) {
        cluster.join(new ServerId(4));
        cluster.inHaste(() -> makeDirectories(mount, directories));
        List<Integer> groups = mount.meta.fileSystem().getPartitionGroupsList();
        assertThat(groups.subList(0, FIRST_PARTITIONS)).containsOnly(1);
        assertThat(groups.subList(FIRST_PARTITIONS, groups.size()))
            .doesNotContain(1)
            .doesNotHaveDuplicates();
      }
      try (LocalMount mount = new LocalMount(cluster, "train")) {
        for (InodeId made : directories) {
          assertThat(mount.vfs.paths().child(made, FILE).partition()).isEqualTo(made.partition());
        }
      }
    }
  }
}
