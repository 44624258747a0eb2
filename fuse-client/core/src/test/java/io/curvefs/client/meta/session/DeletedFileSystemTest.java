package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CloseSessionRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetXattr;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A mount that was away for so long that its file system could be deleted. */
@Timeout(120)
@Tag("extended")
class DeletedFileSystemTest {
  @TempDir private Path directory;

  @Test
  void a_mount_does_not_go_on_in_another_file_system_of_the_same_name() throws IOException {
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 1)) {
      cluster.createFileSystem("train");
      try (MetaClient client =
          cluster.connect("train", MetaOptions.DEFAULTS, new SimpleMeterRegistry())) {
        cluster.coordinate(
            CoordinateRequest.newBuilder()
                .setCloseSession(
                    CloseSessionRequest.newBuilder().setSession(client.session().value())));
        cluster.coordinate(
            CoordinateRequest.newBuilder()
                .setDeleteFs(DeleteFsRequest.newBuilder().setName("train")));
        cluster.createFileSystem("train");

        while (client.hasSession()) {
          client.heartbeatNow();
          LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(50));
        }
        assertThatThrownBy(() -> client.mutations().change(InodeId.ROOT, change()))
            .hasMessageContaining("was deleted and recreated under the same name: unmount");
      }
      try (MetaClient anew =
          cluster.connect("train", MetaOptions.DEFAULTS, new SimpleMeterRegistry())) {
        assertThat(anew.reads().xattrNames(InodeId.ROOT)).isEmpty();
      }
    }
  }

  private static MutateRequest.Builder change() {
    return MutateRequest.newBuilder()
        .setSetXattr(
            SetXattr.newBuilder()
                .setInode(InodeId.ROOT.value())
                .setName(ByteString.copyFromUtf8("user.mine"))
                .setValue(ByteString.copyFromUtf8("here")));
  }
}
