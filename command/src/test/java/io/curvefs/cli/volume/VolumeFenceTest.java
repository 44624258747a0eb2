package io.curvefs.cli.volume;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.file.volume.HeldSpaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(240)
@Tag("extended")
class VolumeFenceTest {
  @TempDir Path directory;

  private static int fence(LocalCluster cluster, String host, int waitSeconds) {
    return Curvefs.run(
        "volume",
        "fence",
        "fast",
        host,
        "--wait-max=" + waitSeconds,
        "--no-auth",
        "--meta=" + cluster.addresses().get(0));
  }

  private static void write(LocalVolumeMount mount, String name) throws IOException {
    long handle =
        mount
            .vfs
            .handles()
            .createOpen(new CallerIdentity(0, 0), InodeId.ROOT, ByteString.copyFromUtf8(name), 0644)
            .handle();
    mount.vfs.writes().writeFully(handle, 0, ByteBuffer.allocate(1 << 16));
    mount.vfs.handles().release(handle);
  }

  @Test
  void a_fence_waits_for_the_session_of_a_lost_mount_but_not_of_a_running_one() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 1)) {
      cluster.createVolumeFileSystem("fast", 60, 65);
      LocalVolumeMount mount = new LocalVolumeMount(cluster, "fast");
      String host = mount.meta.host();
      write(mount, "first");
      assertThat(fence(cluster, host, 60)).isZero();

      write(mount, "second");
      mount.meta.detach();
      mount.crash();
      assertThat(fence(cluster, host, 0)).isOne();
      assertThat(fence(cluster, "other", 0)).isZero();

      assertThat(fence(cluster, host, 180)).isZero();
      try (MetaClient meta = cluster.connect("fast")) {
        HeldSpaceClient held = new HeldSpaceClient(meta);
        assertThat(held.list()).isEmpty();
        assertThat(held.fenceProgress(host).values())
            .allMatch(left -> left.getSessionsCount() == 0);
      }
    }
  }
}
