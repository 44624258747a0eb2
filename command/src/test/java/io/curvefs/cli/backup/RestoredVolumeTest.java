package io.curvefs.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * A restore brings back a file's earlier data version, while its volume keeps later overwrites.
 * Once an admin has accepted those, no cache may hide them.
 */
@Timeout(120)
@Tag("extended")
class RestoredVolumeTest {
  private static final String NAME = "fast";
  private static final ServerId SERVER = new ServerId(1);

  @TempDir Path directory;

  @Test
  void a_running_mount_reads_what_the_volume_has_after_each_restore_of_a_backup() throws Exception {
    String backup = directory.resolve("night.backup").toString();
    Path data = directory.resolve("server-" + SERVER);
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 1)) {
      cluster.createVolumeFileSystem(NAME, 60, 160);
      InodeId file = create(cluster);
      overwrite(cluster, file, "monday");
      try (LocalVolumeMount reader = new LocalVolumeMount(cluster, NAME)) {
        reader.enableCache();
        reader.warmUp(file);
        assertThat(read(reader, file, false)).isEqualTo("monday");
        assertThat(reader.meta.fileSystem().getRestoredMillis()).isZero();
        String meta = "--meta=" + cluster.addresses().get(0);
        assertThat(Curvefs.run("backup", backup, "--no-auth", meta)).isZero();

        List<Long> restores = new ArrayList<>();
        for (String day : List.of("friday", "sunday")) {
          overwrite(cluster, file, day);
          int session = reader.meta.pendingWrites().session();
          cluster.stop(SERVER);
          Files.move(data, directory.resolve("lost-on-" + day));
          assertThat(Curvefs.run("restore", backup, "--data-dir", data.toString())).isZero();
          cluster.start(SERVER);
          while (!reader.meta.hasSession() || reader.meta.pendingWrites().session() == session) {
            Thread.sleep(10);
          }

          restores.add(reader.meta.fileSystem().getRestoredMillis());
          assertThat(Curvefs.run("fsck", NAME, "--no-auth", meta)).as("overwritten").isOne();
          assertThat(Curvefs.run("fsck", NAME, "--accept-reused", "--no-auth", meta)).isZero();
          assertThat(read(reader, file, false)).isEqualTo(day);
          reader.warmUp(file);
          long deviceReads = reader.deviceReads();
          assertThat(read(reader, file, true)).isEqualTo(day);
          assertThat(reader.deviceReads()).as("cached again").isEqualTo(deviceReads);
        }
        assertThat(restores)
            .doesNotContain(0L, PendingWrites.NOT_MOUNTED_YET)
            .doesNotHaveDuplicates();
      }
    }
  }

  private static InodeId create(LocalCluster cluster) throws IOException {
    try (LocalVolumeMount mount = new LocalVolumeMount(cluster, NAME)) {
      ByteString name = ByteString.copyFromUtf8("db");
      CallerIdentity root = new CallerIdentity(0, 0);
      long handle = mount.vfs.handles().createOpen(root, InodeId.ROOT, name, 0644).handle();
      mount.vfs.writes().writeFully(handle, 0, ByteBuffer.allocate(8192));
      mount.vfs.handles().release(handle);
      return mount.namespace.child(InodeId.ROOT, name);
    }
  }

  private static void overwrite(LocalCluster cluster, InodeId file, String day) throws IOException {
    try (LocalVolumeMount mount = new LocalVolumeMount(cluster, NAME)) {
      long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
      mount.vfs.writes().writeFully(handle, 0, StandardCharsets.UTF_8.encode(day));
      mount.vfs.handles().release(handle);
    }
  }

  private static String read(LocalVolumeMount mount, InodeId file, boolean kernelKeepsPages)
      throws IOException {
    OpenResult open = mount.vfs.handles().open(file, OpenMode.READ);
    ByteBuffer day = ByteBuffer.allocate(6);
    mount.vfs.reads().read(open.handle(), 0, day);
    mount.vfs.handles().release(open.handle());
    assertThat(open.keepPages()).as("the kernel keeps its pages").isEqualTo(kernelKeepsPages);
    return new String(day.array(), StandardCharsets.UTF_8);
  }
}
