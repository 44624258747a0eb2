package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A metaserver that comes back with an empty disk. */
@Timeout(120)
@Tag("extended")
class LostServerDiskTest {
  private static final ServerId REPLACED = new ServerId(1);
  private static final ServerId COMPLETE = new ServerId(2);
  private static final ServerId BEHIND = new ServerId(3);

  @TempDir private Path directory;

  @Test
  void it_does_not_help_a_server_that_is_behind_to_forget_what_was_acknowledged() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.createFileSystem("train");
      cluster.awaitGroups();
      set(cluster, "user.first");
      cluster.stop(BEHIND);
      set(cluster, "user.second");
      cluster.stop(REPLACED);
      cluster.stop(COMPLETE);
      Files.move(directory.resolve("server-1"), directory.resolve("lost"));

      cluster.start(BEHIND);
      CompletableFuture<Void> replaced = CompletableFuture.runAsync(() -> start(cluster, REPLACED));
      TimeUnit.SECONDS.sleep(3); // several elections
      cluster.start(COMPLETE);
      replaced.join();
      try (MetaClient client = cluster.connect("train")) {
        assertThat(client.reads().xattrNames(InodeId.ROOT)).hasSize(2);
      }
    }
  }

  @Test
  void it_does_not_vote_when_it_starts_before_the_others() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.awaitGroups();
      cluster.stop(BEHIND);
      cluster.createFileSystem("train");
      set(cluster, "user.first");
      cluster.stop(REPLACED);
      cluster.stop(COMPLETE);
      Files.move(directory.resolve("server-1"), directory.resolve("lost"));

      cluster.start(REPLACED);
      cluster.start(BEHIND);
      TimeUnit.SECONDS.sleep(3); // several elections
      cluster.start(COMPLETE);
      try (MetaClient client = cluster.connect("train")) {
        assertThat(client.reads().xattrNames(InodeId.ROOT)).hasSize(1);
      }
      cluster.awaitGroups();
    }
  }

  private static void set(LocalCluster cluster, String name) throws IOException {
    try (MetaClient client = cluster.connect("train")) {
      client
          .mutations()
          .change(
              InodeId.ROOT,
              MutateRequest.newBuilder()
                  .setSetXattr(
                      SetXattr.newBuilder()
                          .setInode(InodeId.ROOT.value())
                          .setName(ByteString.copyFromUtf8(name))
                          .setValue(ByteString.copyFromUtf8("1"))));
    }
  }

  private static void start(LocalCluster cluster, ServerId server) {
    try {
      cluster.start(server);
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }
}
