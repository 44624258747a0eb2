package io.curvefs.e2e.smoke;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Authentication, tokens and key rotation under running mounts. The tests build on each other, so
 * run the whole class.
 */
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class AccessSmokeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private static Cluster cluster;
  private static Path tokens;
  private static Mount mount;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1, List.of("--no-auth", "--groups", "1"));
    cluster.createFileSystem(Storage.BUCKET, "train", "--no-auth");
    tokens = cluster.directory().resolve("tokens");
    mount = cluster.mount("train", "noauth");
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @Test
  @Order(1)
  @Covers({"cluster enable-auth", "clients"})
  void a_running_mount_gets_a_token_when_authentication_is_enabled() {
    assertThat(client().has("token_id")).isFalse();

    cluster.members("enable-auth", "--no-auth").ok();

    assertThat(client().get("mount_point").asString()).isEqualTo(mount.root().toString());
    assertThat(client().has("token_id")).isTrue();
    Shell.bash(mount.root(), "echo one > file");
    Path noTokens = cluster.directory().resolve("no-tokens");
    assertThat(
            Shell.run(
                    "env",
                    "HOME=" + noTokens,
                    "XDG_CONFIG_HOME=" + noTokens,
                    Checkout.CURVEFS,
                    "fs",
                    "list",
                    "--meta=" + cluster.addresses())
                .oneLineError())
        .contains("authentication required");
  }

  @Test
  @Order(2)
  @Covers({"cluster token create", "cluster token list", "cluster token revoke"})
  void a_token_allows_only_its_file_system_and_only_until_it_is_revoked() throws IOException {
    Path token = addToken(cluster.directory().resolve("revoked"), "to-revoke");
    assertThat(cluster.fs("info", "train", "--token-file", token).ok().out()).contains("train");
    assertThat(cluster.fs("delete", "train", "--yes", "--token-file", token).oneLineError())
        .contains("is only for using file system 'train'");
    String listed = listedToken("to-revoke");
    assertThat(listed).containsPattern("train +write +valid");

    cluster.members("token", "revoke", listed.strip().split(" ")[0]).ok();

    assertThat(cluster.fs("info", "train", "--token-file", token).oneLineError())
        .contains("was revoked");
    assertThat(listedToken("to-revoke")).containsPattern("train +write +revoked");
  }

  @Test
  @Order(3)
  void a_token_is_created_only_with_a_scope_and_a_file_that_can_take_it() throws IOException {
    String before = cluster.members("token", "list").ok().out();
    assertThat(cluster.members("token", "create").oneLineError()).contains("--fs NAME", "--admin");
    assertThat(cluster.members("token", "create", "--admin", "--read-only").oneLineError())
        .contains("leave out --admin");
    Path file = Files.writeString(cluster.directory().resolve("output"), "# kept");
    for (Path unusable : List.of(cluster.directory(), file.resolve("below"))) {
      assertThat(cluster.members("token", "create", "--admin", "--output", unusable).oneLineError())
          .contains(unusable.toString());
    }
    assertThat(cluster.members("token", "list").ok().out()).isEqualTo(before);

    Shell.run("chmod", "664", file).ok();
    assertThat(cluster.members("token", "create", "--admin", "--output", file).ok().out())
        .contains("saved in " + file)
        .doesNotContain("curvefs1_");

    assertThat(Shell.run("stat", "-c", "%a", file).ok().out()).isEqualTo("600\n");
    assertThat(file).content().startsWith("# kept\n");
    cluster.members("token", "list", "--token-file", file).ok();
  }

  @Test
  @Order(4)
  @Covers("cluster rotate-key")
  void a_mount_works_through_a_key_rotation_that_retires_its_first_token() throws IOException {
    mount.unmount();
    mount.mountWith("cache_size=0", "token_file=" + addToken(tokens, "before"));
    Path old = Files.copy(tokens, cluster.directory().resolve("old"));

    cluster.members("rotate-key", "--grace", "1d").ok();
    Shell.bash(mount.root(), "echo two >> file");
    cluster.fs("info", "train", "--token-file", old).ok();
    addToken(tokens, "after");
    Await.until(
        "the mount to use the new token",
        TIMEOUT,
        () -> listedToken("after").contains(client().path("token_id").asString("none")));
    cluster.members("rotate-key", "--end").ok();

    assertThat(cluster.fs("info", "train", "--token-file", old).oneLineError()).contains("rotated");
    Shell.bash(mount.root(), "echo three >> file");
    mount.dropCaches();
    assertThat(mount.path("file")).hasContent("one\ntwo\nthree\n");
  }

  @Test
  @Order(5)
  void a_token_mounts_after_a_restart_has_read_the_session_ids_in_the_bucket() {
    mount.unmount();
    cluster.fs("backup", "train").ok();
    cluster.metaserver(1).stop();
    cluster.startMetaserver(1);

    mount.mountWith("cache_size=0", "token_file=" + tokens);

    assertThat(mount.path("file")).hasContent("one\ntwo\nthree\n");
  }

  private static Path addToken(Path file, String note) throws IOException {
    String token = cluster.members("token", "create", "--fs", "train", "--note", note).ok().out();
    return Files.writeString(file, token, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  private static String listedToken(String note) {
    String list = cluster.members("token", "list").ok().out();
    return list.lines().filter(line -> line.strip().endsWith(note)).findFirst().orElseThrow();
  }

  private static JsonNode client() {
    return JsonMapper.shared()
        .readTree(cluster.run(List.of("clients", "--json", "--no-auth")).ok().out())
        .get(0);
  }
}
