package io.curvefs.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.ServerId;
import io.curvefs.slice.PendingWrites;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Mounts can tell from {@code FileSystem.restored_millis} that the history was rolled back. */
@Timeout(120)
@Tag("extended")
class RestoredMillisTest {
  private static final String NAME = "fast";
  private static final ServerId SERVER = new ServerId(1);

  @TempDir Path directory;

  @Test
  void the_first_mount_after_each_restore_of_a_backup_sees_a_new_value() throws Exception {
    String backup = directory.resolve("night.backup").toString();
    Path data = directory.resolve("server-" + SERVER);
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 1)) {
      cluster.createVolumeFileSystem(NAME, 4, 16);
      assertThat(seenByNewMount(cluster)).isZero();
      assertThat(Curvefs.run("backup", backup, "--meta=" + cluster.addresses().get(0))).isZero();

      List<Long> seen = new ArrayList<>();
      for (int restore = 0; restore < 2; restore++) {
        cluster.stop(SERVER);
        Files.move(data, directory.resolve("old-" + restore));
        assertThat(Curvefs.run("restore", backup, "--data-dir", data.toString())).isZero();
        cluster.start(SERVER);
        seen.add(seenByNewMount(cluster));
        assertThat(seenByNewMount(cluster)).as("a later mount").isEqualTo(seen.get(restore));
      }

      assertThat(seen).doesNotContain(0L, PendingWrites.NOT_MOUNTED_YET).doesNotHaveDuplicates();
    }
  }

  private static long seenByNewMount(LocalCluster cluster) throws Exception {
    try (MetaClient meta = cluster.connect(NAME)) {
      return meta.fileSystem().getRestoredMillis();
    }
  }
}
