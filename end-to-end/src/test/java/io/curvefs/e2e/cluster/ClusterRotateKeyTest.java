package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyReply;
import io.curvefs.proto.KeyRequest;
import io.curvefs.proto.RotationStep;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** {@code cluster rotate-key} with three metaservers and a mount that is in use. */
@Timeout(600)
@Tag("long")
class ClusterRotateKeyTest {
  private static final Duration SOON = Duration.ofSeconds(90);

  @TempDir Path directory;

  private static void addToken(Cluster cluster, Path file) throws IOException {
    String token = cluster.members("token", "create", "--fs", "train").ok().out();
    Files.writeString(file, token, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  private static void awaitStatus(Cluster cluster, String text) {
    Await.until(text, SOON, () -> cluster.members("rotate-key", "--status").out().contains(text));
  }

  private static KeyReply send(RpcClient rpc, Cluster cluster, int id, KeyRequest.Builder request) {
    return rpc.call(
            HostPort.parse(cluster.address(id)),
            RpcMethod.KEY,
            request.build(),
            KeyReply.class,
            SOON)
        .join();
  }

  /** Leaves what a command leaves that is killed after the first server has switched keys. */
  private static void interruptedRotation(Cluster cluster, Path admin) throws IOException {
    ClientCredentials credentials = ClientCredentials.of(new TokenSource.FileSource(admin), "");
    try (RpcClient rpc = new RpcClient(1, credentials)) {
      ClusterKey key =
          new ClusterKey(send(rpc, cluster, 1, KeyRequest.newBuilder()).getState().getKey())
              .successor(new SecureRandom());
      for (int id = 1; id <= 3; id++) {
        send(
            rpc,
            cluster,
            id,
            KeyRequest.newBuilder().setRotate(RotationStep.newBuilder().setStage(key.material())));
      }
      AccessToken token = key.issue(Grant.newBuilder().setId(1).build(), List.of());
      Keyring.append(admin, token, "new");
      credentials.adopt(token);
      send(
          rpc,
          cluster,
          1,
          KeyRequest.newBuilder().setRotate(RotationStep.newBuilder().setUse(true)));
    }
  }

  @Test
  void the_key_is_rotated_twice_while_a_program_writes() throws Exception {
    try (Cluster cluster = new Cluster(3)) {
      cluster.createFileSystem("train");
      Path tokens = directory.resolve("tokens");
      addToken(cluster, tokens);
      Path oldAdmin =
          Files.writeString(
              directory.resolve("old"), cluster.members("token", "create", "--admin").ok().out());
      Mount mount = cluster.mount("train", "token_file=" + tokens);
      Path stop = directory.resolve("stop");
      FutureTask<String> work =
          new FutureTask<>(
              () ->
                  Shell.bash(
                      mount.root(),
                      "set -e; n=0; until [ -e "
                          + stop
                          + " ]; do n=$((n + 1)); mkdir $n; echo $n > $n/f; sleep 0.2; done; echo $n"));
      new Thread(work).start();

      try {
        assertThat(cluster.members("rotate-key", "--grace", "1d").ok().out())
            .contains("new admin token saved in", "old tokens are accepted until");
        awaitStatus(cluster, "clients that use one: 1");
        Await.until(
            "the mark", SOON, () -> cluster.run(List.of("clients")).out().contains(" (old) "));
        assertThat(cluster.members("token", "list").ok().out())
            .containsPattern("train +write +old ");
        assertThat(
                cluster
                    .members("token", "create", "--admin", "--token-file", oldAdmin)
                    .oneLineError())
            .contains("not an admin token any more");
        assertThat(cluster.members("rotate-key", "--grace", "9d").oneLineError()).contains("--end");
        addToken(cluster, tokens);
        awaitStatus(cluster, "clients that use one: 0\n");

        cluster.metaserver(3).stop();
        Shell.Result ended = cluster.members("rotate-key", "--end");
        assertThat(ended.exit()).as("stored, but not confirmed").isEqualTo(3);
        assertThat(ended.err()).contains("not yet confirmed by metaserver 3");
        assertThat(ended.out()).contains("the grace period has ended");
        assertThat(cluster.members("rotate-key", "--grace", "1d").oneLineError())
            .contains("all metaservers must be up", "metaserver 3");
        cluster.startMetaserver(3);
        for (int id : List.of(1, 2, 3)) { // each learns of the end from its own heartbeat
          Await.until(
              "metaserver " + id + " to delete the old key",
              SOON,
              () -> cluster.metaserver(id).log().contains("the grace period has ended"));
        }
        assertThat(cluster.fs("list", "--token-file", oldAdmin).oneLineError())
            .contains("was the cluster key rotated");
        assertThat(cluster.members("token", "list").ok().out())
            .containsPattern("train +write +retired ");

        Path admin =
            Files.writeString(
                directory.resolve("admin"),
                cluster.members("token", "create", "--admin").ok().out());
        interruptedRotation(cluster, admin);
        cluster.metaserver(2).kill();
        cluster.startMetaserver(2);
        assertThat(cluster.members("rotate-key", "--grace", "1d", "--token-file", admin).ok().out())
            .contains("continuing an interrupted rotation", "the cluster key is rotated");
        Shell.bash(mount.root(), "mkdir during");
      } finally {
        Files.createFile(stop);
      }

      int made = Integer.parseInt(work.get().strip());
      assertThat(Shell.bash(mount.root(), "cat */f | sort -u").lines()).hasSize(made);

      // a mount that gets its token too late continues with it
      cluster.members("rotate-key", "--end").ok();
      Await.until("a rejection", SOON, () -> mount.log().contains("put a new token into"));
      addToken(cluster, tokens);
      Await.until(
          "the new token", SOON, () -> Shell.tryBash(mount.root(), "mkdir -p after").exit() == 0);
    }
  }
}
