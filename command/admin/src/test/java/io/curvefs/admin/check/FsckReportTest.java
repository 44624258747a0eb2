package io.curvefs.admin.check;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.PutVolumesRequest;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@Tag("extended")
class FsckReportTest {
  private static final String NAME = "fs";

  @Test
  void a_volume_that_has_just_been_expanded_is_sound(@TempDir Path directory) throws IOException {
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 1);
        AdminClient client = new AdminClient(cluster.addresses(), ClientCredentials.none())) {
      cluster.createVolumeFileSystem(NAME, 4, 65);
      Volume volume;
      try (LocalVolumeMount mount = new LocalVolumeMount(cluster, NAME)) {
        OpenResult file =
            mount
                .vfs
                .handles()
                .createOpen(
                    new CallerIdentity(0, 0), mount.vfs.root(), ByteString.copyFromUtf8("f"), 0644);
        mount.vfs.writes().write(file.handle(), 0, ByteBuffer.allocate(1));
        mount.vfs.handles().release(file.handle());
        volume = mount.meta.fileSystem().getVolumeStorage().getVolumes(0);
      }
      cluster.coordinate(
          CoordinateRequest.newBuilder()
              .setPutVolumes(
                  PutVolumesRequest.newBuilder()
                      .setFileSystem(NAME)
                      .addVolumes(volume.toBuilder().setBlocks(VolumeLayout.GROUP_BLOCKS))));

      FsckReport report = FsckReport.of(client, NAME);
      assertThat(report.problems()).isEmpty();
      assertThat(report.raftGroups())
          .singleElement()
          .satisfies(group -> assertThat(group.held()).isPositive())
          .satisfies(group -> assertThat(group.assigned()).isEqualTo(VolumeLayout.GROUP_BLOCKS));
    }
  }
}
