package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** How an administrator learns what can be deleted, on real mounts. */
@OnBuckets("volumes have no snapshots or exports, and share the code for access times")
@Tag("extended")
class UnusedSpaceTest {
  private static final Duration LONG = Duration.ofMinutes(1);
  private static final String READ_FILES = "find . -type f -atime -30 | sort | xargs";

  private final Cluster cluster = SharedCluster.get();

  private static JsonNode json(Object... command) {
    List<Object> all = new ArrayList<>(List.of(command));
    all.add("--json");
    return JsonMapper.builder()
        .build()
        .readTree(InProcessCommand.curvefs(all.toArray()).ok().out());
  }

  @Test
  void reads_from_any_cache_count_and_warmups_exports_and_snapshots_do_not(@TempDir Path directory)
      throws IOException {
    String name = SharedCluster.newFileSystemWithReadOnlyKeys();
    Path token =
        Files.writeString(directory.resolve("token"), SharedCluster.newToken(name, "--read-only"));
    Mount purger = cluster.unmounted(name, "noatime");
    Mount reader = cluster.unmounted(name, "ro,token_file=" + token);
    Mount.mountAll(purger, reader);
    Shell.bash(
        purger.root(),
        """
        mkdir used idle
        for f in used/{plain,cached,mapped} idle/{a,b,written}; do printf 12345 > $f; done
        chown 1234 idle/b
        touch -d '40 days ago' used/* idle/{a,b}; touch -a -d '40 days ago' idle/written
        cat idle/a > /dev/null
        """);
    InProcessCommand.curvefs("snapshot", "create", purger.path("idle"), "v1").ok();
    InProcessCommand.curvefs("warmup", "add", reader.path("idle")).ok();
    InProcessCommand.curvefs(
            "export",
            reader.path("idle"),
            "s3://" + Cluster.BUCKET + "/exported-" + name,
            "--endpoint",
            cluster.endpoint(),
            "--access-key",
            Cluster.ACCESS_KEY,
            "--secret-key",
            Cluster.SECRET_KEY)
        .ok();
    assertThat(Shell.bash(purger.root(), READ_FILES)).isBlank();

    Shell.bash(
        reader.root(),
        """
        for f in used/{cached,mapped}; do dd if=$f iflag=noatime status=none; done
        cat idle.snapshots/v1/a used/{plain,cached}
        python3 -c 'import mmap; f = open("used/mapped"); mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)[0]'
        """);
    Await.until(
        "the access times",
        LONG,
        () -> Shell.bash(purger.root(), READ_FILES).split("used/", -1).length == 4);
    assertThat(Shell.bash(purger.root(), READ_FILES).strip())
        .isEqualTo("./used/cached ./used/mapped ./used/plain");

    JsonNode cold = json("summary", purger.root(), "--unread", "30d");
    assertThat(cold.get("unread_files").asInt()).isEqualTo(2);
    assertThat(cold.at("/subdirectories/0/path").asString()).endsWith("/idle");
    assertThat(cold.at("/subdirectories/0/unread_bytes").asInt()).isEqualTo(10);
    assertThat(json("summary", purger.root(), "--unread", "50d").get("unread_files").asInt())
        .isZero();
    assertThat(
            json("summary", purger.root(), "--unread", "30d", "--by", "user")
                .at("/users/1/unread_bytes")
                .asInt())
        .isEqualTo(5);
    assertThat(InProcessCommand.curvefs("summary", purger.root(), "--unread", "1d").oneLineError())
        .contains("at least 2d");
    Mount.unmountAll(purger, reader);
  }

  @Test
  void copies_clones_and_restored_files_count_as_read_and_their_sources_and_checks_do_not(
      @TempDir Path directory) {
    Mount mount = cluster.mount(SharedCluster.newFileSystem());
    Path tree = mount.path("tree");
    Path archive = directory.resolve("archive.tar");
    Shell.bash(
        mount.root(),
        """
        mkdir tree; echo small > tree/small; head -c 3M /dev/urandom > tree/large; : > last
        touch -m -d '40 days ago' tree/*; tar cf %s -C tree .; touch -a -d '40 days ago' tree/* last
        """
            .formatted(archive));
    InProcessCommand.curvefs("snapshot", "create", tree, "v1").ok();
    InProcessCommand.curvefs("snapshot", "restore", tree, "v1", mount.path("restored")).ok();
    InProcessCommand.curvefs("clone", tree, mount.path("cloned")).ok();
    InProcessCommand.curvefs("copy", archive, mount.path("unpacked")).ok();
    InProcessCommand.curvefs("copy", tree, mount.path("copied")).ok();
    assertThat(Shell.bash(mount.root(), "find . -type f -atime +30 | sort | xargs"))
        .isEqualTo("./last ./tree/large ./tree/small\n");

    Shell.bash(mount.root(), "touch -a -d '40 days ago' */*");
    InProcessCommand.curvefs("copy", "--check", tree, mount.path("copied")).ok();
    Shell.bash(mount.root(), "cat last");
    mount.unmount(); // sends the last report
    mount.mount();
    assertThat(Shell.bash(mount.root(), READ_FILES)).isEqualTo("./last\n");
    mount.unmount();
  }

  private static List<Long> freed(Path tree) {
    return json("snapshot", "list", "--freed", tree)
        .valueStream()
        .map(snapshot -> snapshot.get("freed_bytes").asLong())
        .toList();
  }

  @Test
  void a_snapshot_frees_only_what_no_file_clone_or_other_snapshot_shares() {
    Mount mount = cluster.mount(SharedCluster.newFileSystemWithoutSmallWrites());
    Path tree = mount.path("tree");
    Shell.bash(
        mount.root(),
        """
        mkdir -p tree/a tree/b
        head -c 1 /dev/urandom > tree/kept
        head -c 20 /dev/urandom > tree/a/linked; ln tree/a/linked tree/b/link
        head -c 300 /dev/urandom > tree/a/cloned
        head -c 4000 /dev/urandom > tree/b/escapes
        """);
    InProcessCommand.curvefs("clone", tree.resolve("a/cloned"), tree.resolve("b/clone")).ok();
    InProcessCommand.curvefs("snapshot", "create", tree, "v1").ok();
    assertThat(freed(tree)).containsExactly(0L);

    InProcessCommand.curvefs("clone", tree.resolve("b/escapes"), mount.path("escaped")).ok();
    Shell.bash(tree, "rm -r a b; head -c 50000 /dev/urandom > new");
    InProcessCommand.curvefs("snapshot", "create", tree, "v2").ok();
    Shell.bash(tree, "rm new kept");
    Await.until("the removals", LONG, () -> freed(tree).equals(List.of(320L, 50_000L)));

    InProcessCommand.curvefs("snapshot", "delete", tree, "v1").ok();
    Await.until("the deletion", LONG, () -> freed(tree).equals(List.of(50_001L)));
    assertThat(InProcessCommand.curvefs("snapshot", "list", "--freed", tree).ok().out())
        .contains("FREED");
    mount.unmount();
  }
}
