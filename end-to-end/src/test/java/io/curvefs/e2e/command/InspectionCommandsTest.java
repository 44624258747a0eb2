package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Questions about paths on real mounts, and what killed ones leave in the bucket. */
@OnBuckets("volumes have no objects")
@Tag("extended")
class InspectionCommandsTest {
  private static final Duration LONG = Duration.ofMinutes(2);

  private final Cluster cluster = SharedCluster.get();
  private final String fileSystem = SharedCluster.newFileSystem();

  private static JsonNode json(Object... command) {
    List<Object> all = new ArrayList<>(List.of(command));
    all.add("--json");
    return JsonMapper.builder()
        .build()
        .readTree(InProcessCommand.curvefs(all.toArray()).ok().out());
  }

  @Test
  void a_path_on_a_mount_is_enough_also_where_the_mount_shows_a_subdirectory() {
    Mount mount = cluster.mount(fileSystem);
    Shell.bash(
        mount.root(),
        "mkdir -p top/below; cd top/below; printf abc > file; printf def >> file; ln -s file link");
    mount.unmount();
    mount.mountWith("subdir=/top", "cache_size=0");

    assertThat(json("info", mount.root()).at("/paths/0").asString()).isEqualTo("/top");
    assertThat(json("info", mount.path("below/link")).get("target").asString()).isEqualTo("file");
    JsonNode file = json("info", mount.path("below/file"));
    assertThat(file.at("/paths/0").asString()).isEqualTo("/top/below/file");
    assertThat(file.get("objects").asInt()).isEqualTo(2);
    JsonNode below = json("summary", mount.root()).at("/subdirectories/0");
    assertThat(below.get("path").asString()).isEqualTo(mount.path("below").toString());
    assertThat(below.get("size_bytes").asInt()).isEqualTo(6);

    assertThat(json("compact", mount.path("below")).get("after_objects").asInt()).isEqualTo(1);
    assertThat(json("info", mount.path("below/file")).get("objects").asInt()).isEqualTo(1);
    mount.dropCaches();
    assertThat(Shell.bash(mount.root(), "cat below/file")).isEqualTo("abcdef");
    mount.unmount();
  }

  @Test
  void a_token_that_only_reads_may_ask_everything_and_neither_delete_nor_compact(
      @TempDir Path directory) throws IOException {
    String name = SharedCluster.newFileSystemWithReadOnlyKeys();
    String text = SharedCluster.newToken(name, "--read-only");
    Path token = Files.writeString(directory.resolve("token"), text);
    List<Object> where = List.of(name, "--meta", cluster.addresses(), "--token-file", token);

    for (String question : List.of("info", "summary", "fsck", "gc", "compact --dry-run")) {
      assertThat(
              json(LocalClusterArguments.line(List.of(question.split(" ")), where).toArray())
                  .get("file_system")
                  .asString())
          .isEqualTo(name);
    }
    for (String change : List.of("gc --delete", "compact")) {
      assertThat(
              InProcessCommand.curvefs(
                      LocalClusterArguments.line(List.of(change.split(" ")), where).toArray())
                  .oneLineError())
          .contains("the token is read-only");
    }
  }

  private JsonNode gc(String... more) {
    return json(
        LocalClusterArguments.line(
                "gc", fileSystem, "--meta", cluster.addresses(), "--age", "1s", List.of(more))
            .toArray());
  }

  /** Kills a mount that has uploaded a block of a file which is still open. */
  private void killWhileWriting(Mount mount, String name) throws IOException {
    Set<Path> before = Set.copyOf(cluster.objects());
    try (OutputStream file = Files.newOutputStream(mount.path(name))) {
      file.write(new byte[5 << 20]);
      Await.until(
          "the upload",
          LONG,
          () ->
              cluster.objects().stream()
                  .anyMatch(
                      each -> each.toString().endsWith("_0_4194304") && !before.contains(each)));
      mount.kill();
    } catch (IOException e) {
      assertThat(e).as("closing a file of a dead mount").hasMessageContaining("Transport endpoint");
    }
  }

  /** Its session ends 20 s after it. */
  @Test
  @Tag("long")
  void what_a_killed_mount_has_left_is_found_and_deleted() throws IOException {
    Mount mount = cluster.mount(fileSystem);
    Shell.bash(mount.root(), "echo kept > kept");
    int attempt = 0;
    JsonNode found;
    do { // on a slow machine the block is committed before the kill
      killWhileWriting(mount, "open-" + ++attempt);
      mount.mount();
      found = gc();
    } while (found.get("session_objects").asInt()
            + found.get("young_objects").asInt()
            + found.get("leaked_objects").asInt()
        == 0);
    Await.until("the end of its session", LONG, () -> gc().get("leaked_objects").asInt() > 0);

    JsonNode deleted = gc("--delete", "--force", "--list");

    assertThat(deleted.get("leaked")).isNotEmpty();
    for (JsonNode key : deleted.get("leaked")) {
      Await.until(
          "its deletion",
          LONG,
          () -> cluster.objects().stream().noneMatch(each -> each.endsWith(key.asString())));
    }
    assertThat(cluster.fsck(fileSystem, "--read").ok().out()).contains("is consistent");
    assertThat(Shell.bash(mount.root(), "cat kept")).contains("kept");
    mount.unmount();
  }

  @Test
  @Tag("long")
  void what_a_killed_mount_has_uploaded_from_its_journal_stays_until_it_is_mounted_again()
      throws IOException {
    Mount mount = cluster.mount(fileSystem, "writeback", "upload_limit=4M");
    Set<Path> before = Set.copyOf(cluster.objects());
    Files.write(mount.path("file"), new byte[60 << 20]); // 15 blocks, committed together
    Await.until(
        "the first upload",
        LONG,
        () ->
            cluster.objects().stream()
                .anyMatch(each -> each.toString().endsWith("_4194304") && !before.contains(each)));
    mount.kill();
    Await.until("the end of its session", LONG, () -> gc().get("session_objects").asInt() == 0);

    JsonNode kept = gc("--delete", "--force");
    assertThat(kept.get("deleted_objects").asInt()).isZero();
    assertThat(kept.get("journal_objects").asInt()).isPositive();
    String id = kept.at("/journals/0/id").asString();

    mount.mount();
    mount.unmount();
    assertThat(gc().get("used_objects").asInt()).isEqualTo(15);
    Await.until(
        "the end of its claims",
        LONG,
        () -> {
          mount.mount();
          Shell.bash(mount.root(), "echo more >> other");
          mount.unmount();
          return cluster.objects().stream().noneMatch(each -> each.toString().contains(id));
        });
    assertThat(cluster.fsck(fileSystem, "--read").ok().out()).contains("is consistent");
  }
}
