package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Closed clusters as their users and admins see them. */
@Timeout(600)
@Tag("extended")
class AuthenticationTest {
  private static final Duration SOON = Duration.ofSeconds(60);

  @TempDir Path directory;

  private Path token(Cluster cluster, String name, Object... options) throws IOException {
    String text =
        cluster
            .members(
                LocalClusterArguments.line("token", "create", "--share-keys", List.of(options))
                    .toArray())
            .ok()
            .out();
    assertThat(text).matches("curvefs1_[-_A-Za-z0-9]+\n");
    return Files.writeString(directory.resolve(name), text);
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  @Test
  void a_mount_works_with_a_token_until_that_is_revoked_and_again_with_another()
      throws IOException {
    Cluster cluster = SharedCluster.get();
    String name = SharedCluster.newFileSystemWithReadOnlyKeys();
    Path writer =
        token(cluster, "writer", "--fs", name, "--note", "of the test", "--expires", "1d");
    Path reader = token(cluster, "reader", "--fs", name, "--read-only");
    Mount mount = cluster.mount(name, "token_file=" + writer);
    Shell.bash(mount.root(), "echo one > file");

    Mount reading = cluster.unmounted(name, "token_file=" + reader);
    assertThat(reading.tryMount().oneLineError()).contains("is read-only: mount with '-o ro'");
    reading.mountWith("ro", "cache_size=0", "token_file=" + reader);
    assertThat(Shell.bash(reading.root(), "flock -s file cat file")).isEqualTo("one\n");
    reading.unmount();
    assertThat(cluster.fs("delete", name, "--yes", "--token-file", writer).oneLineError())
        .contains("is only for using file system '" + name + "'");

    JsonNode client =
        json(Shell.run(
                "env",
                "CURVEFS_TOKEN=" + Files.readString(reader),
                Checkout.CURVEFS,
                "clients",
                "--json"))
            .get(0);
    assertThat(client.get("mount_point").asString()).isEqualTo(mount.root().toString());
    assertThat(client.get("address").asString()).isEqualTo("127.0.0.1");
    assertThat(client.get("version").asString()).matches("\\d+\\.\\d+.*");
    String id = client.get("token_id").asString();
    assertThat(cluster.members("token", "revoke", id).ok().err())
        .contains(mount.root() + " (its token is revoked");
    assertThat(Shell.tryBash(mount.root(), "mkdir refused").exit()).isNotZero();
    assertThat(mount.log()).contains("token " + id + " was revoked");
    assertThat(cluster.members("token", "list").ok().out())
        .containsPattern(id + " +" + name + " +write +revoked .* of the test");

    token(cluster, "writer", "--fs", name);
    Await.until(
        "the new token",
        SOON,
        () -> Shell.tryBash(mount.root(), "mkdir $RANDOM$RANDOM").exit() == 0);
    assertThat(Shell.bash(mount.root(), "echo two >> file; cat file")).isEqualTo("one\ntwo\n");
    mount.unmount();
    assertThat(mount.log() + cluster.metaserver(1).log()).doesNotContain("curvefs1_");
    assertThat(cluster.metaserver(1).log()).contains(": revoke_token id=" + id + ": ok");
  }

  @Test
  void without_one_no_command_and_no_mount_gets_anything() {
    Path elsewhere = directory.resolve("admin"); // where no command looks
    try (Cluster cluster = new Cluster(1, List.of("--token-file", elsewhere.toString()))) {
      cluster.createFileSystem("train", "--token-file", elsewhere.toString());
      List<String> commands =
          List.of(
              "cluster",
              "cluster enable-auth",
              "cluster token create --admin",
              "cluster token list",
              "cluster token revoke 1",
              "cluster remove 1",
              "clients",
              "fs list",
              "fs info train",
              "fs set train --trash 1d",
              "fs delete train --yes",
              "fs create other --bucket other --endpoint " + cluster.endpoint(),
              "quota list train",
              "trash list train",
              "fsck train",
              "balance status",
              "cachecluster list",
              "volume usage train",
              "backup " + directory.resolve("backup"));
      for (String command : commands) {
        Shell.Result result = cluster.run(List.of(command.split(" ")));
        assertThat(result.out()).as(command).isEmpty();
        assertThat(result.oneLineError())
            .as(command)
            .contains("authentication required", "'curvefs cluster token create --fs ", "-m 600");
      }
      assertThat(cluster.unmounted("train").tryMount().oneLineError())
          .contains("authentication required", "/etc/curvefs/tokens");
    }
  }

  @Test
  @Tag("long")
  void an_open_cluster_is_closed_while_a_program_writes() throws Exception {
    try (Cluster cluster = new Cluster(3, List.of("--no-auth"));
        RpcClient stranger = new RpcClient(1, ClientCredentials.none())) {
      cluster.createFileSystem("train", "--no-auth");
      Mount mount = cluster.mount("train", "noauth");
      assertThat(cluster.metaserver(1).log())
          .contains("authentication is disabled", "'curvefs cluster enable-auth'");
      String before =
          json(cluster.run(List.of("clients", "--json", "--no-auth")))
              .get(0)
              .get("session")
              .asString();
      Path stop = directory.resolve("stop");
      FutureTask<String> work =
          new FutureTask<>(
              () ->
                  Shell.bash(
                      mount.root(),
                      "n=0; until [ -e "
                          + stop
                          + " ]; do n=$((n + 1)); mkdir $n; echo $n > $n/f; sleep 0.05; done; echo $n"));
      new Thread(work).start();

      try {
        assertThat(cluster.members("enable-auth", "--no-auth").ok().out())
            .contains("authentication is enabled.");
        cluster.metaserver(1).stop(); // the other two must hear each other, and the mount
        Shell.bash(mount.root(), "mkdir after; echo after > after/f");
      } finally {
        Files.createFile(stop);
      }

      int made = Integer.parseInt(work.get().strip());
      assertThat(Shell.bash(mount.root(), "cat */f | sort -u").lines()).hasSize(made + 1);
      Await.until(
          "a heartbeat, which tells a new coordinator leader the mount's token",
          SOON,
          () -> json(cluster.run(List.of("clients", "--json"))).get(0).has("token_id"));
      JsonNode client = json(cluster.run(List.of("clients", "--json"))).get(0);
      assertThat(client.get("session").asString()).isEqualTo(before);
      assertThat(cluster.members("token", "list").ok().out())
          .containsPattern(
              client.get("token_id").asString() + " +train +write +valid .* taken by ");
      cluster.startMetaserver(1);
      for (int id = 1; id <= 3; id++) {
        CompletableFuture<?> hello =
            stranger.call(
                HostPort.parse(cluster.address(id)),
                RpcMethod.HELLO,
                HelloRequest.getDefaultInstance(),
                HelloReply.class,
                SOON);
        assertThatThrownBy(hello::join).hasMessageContaining("authentication required");
      }
      assertThat(cluster.members("enable-auth").ok().out())
          .isEqualTo("authentication is already enabled\n");

      Matcher kept = Pattern.compile("continues with .*, saved in (.*)").matcher(mount.log());
      assertThat(kept.find()).isTrue();
      assertThat(cluster.fs("info", "train", "--token-file", kept.group(1)).ok().out())
          .contains("train");
    }
  }
}
