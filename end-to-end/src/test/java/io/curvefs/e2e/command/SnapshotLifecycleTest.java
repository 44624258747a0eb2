package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** What can and cannot be done to an existing snapshot, through the kernel. */
@Tag("extended")
@Timeout(300)
class SnapshotLifecycleTest {
  private static final String TREE =
      "mkdir -p set/empty; echo data > set/f; ln set/f set/link; ln -s f set/symlink;"
          + " setfattr -n user.a -v 1 set/f; setfacl -m u:9:r set/f";

  private static final String LOOKUPS = "curvefs.fuse.operations{operation=LOOKUP}";

  /** Keeps the kernel's caches fresh until its input ends, then prints the names that resolve. */
  private static final String BUSY_UNTIL_INPUT =
      """
      exec 3< f 4< b; echo ready
      until read -t 0; do test -e f -a -e b/g; read -t 0.02; done
      for name in f b b/g /proc/self/fd/4/g; do test -e $name && echo $name; done
      ls 2> /dev/null; echo "open file: $(read line <&3; echo $line)"
      """;

  private final Cluster cluster = SharedCluster.get();

  private Mount mountWithSnapshot() {
    Mount mount =
        cluster.mount(SharedCluster.newFileSystem(), "entry_timeout=600", "attr_timeout=600");
    Shell.bash(mount.root(), TREE);
    snapshot("create", mount.path("set"), "v2").ok();
    return mount;
  }

  private static Shell.Result snapshot(Object... arguments) {
    return InProcessCommand.curvefs(
        LocalClusterArguments.line("snapshot", List.of(arguments)).toArray());
  }

  private Shell.Result admin(Object... arguments) {
    return InProcessCommand.curvefs(
        LocalClusterArguments.line(List.of(arguments), "--meta", cluster.addresses()).toArray());
  }

  private static JsonNode list(Object tree) {
    return JsonMapper.shared().readTree(snapshot("list", tree, "--json").ok().out());
  }

  private static void assertReadOnly(Path top) {
    for (String change :
        List.of(
            ": >> f",
            ": > f",
            "chmod 0 f",
            "chown -h 5 symlink",
            "touch new",
            "rm f",
            "rmdir empty",
            "ln f ../f",
            "mv f ../f",
            "mv ../v2 ../v9",
            "setfattr -x user.a f",
            "setfacl -b f")) {
      assertThat(Shell.tryBash(top, change).err()).as(change).contains("Read-only file system");
    }
    assertThat(
            Shell.bash(
                top,
                "mkdir -p empty; flock f cat link; stat -c %h f; getfattr --only-values -n user.a f"))
        .isEqualTo("data\n2\n1");
  }

  @Test
  void a_snapshot_is_read_only_and_outlives_its_source_until_it_is_deleted() {
    Mount mount = mountWithSnapshot();
    Path tree = mount.path("set");
    Path top = mount.path("set.snapshots/v2");
    snapshot("create", tree, "v1").ok();
    InProcessCommand.curvefs("clone", top, mount.path("clone")).ok();
    Shell.bash(
        mount.root(),
        "cp -a set.snapshots/v2 copy; echo x | tee -a {copy,clone}/f; rm -r set copy clone");
    assertThat(InProcessCommand.curvefs("remove", top).oneLineError()).contains("snapshot delete");
    assertReadOnly(top);

    assertThat(list(tree + "/").findValuesAsString("name")).containsExactly("v2", "v1");
    assertThat(list(top.getParent())).isEqualTo(list(tree));
    assertThat(snapshot("list", mount.path("typo")).oneLineError()).contains("no such directory");
    assertThat(snapshot("delete", tree, "../x").oneLineError()).contains("invalid snapshot name");
    Shell.Result deleted = snapshot("delete", tree, "v1", "v7", "v2", "--json");
    assertThat(deleted.exit()).isOne();
    assertThat(deleted.err()).contains("'v7': no such snapshot");
    assertThat(JsonMapper.shared().readTree(deleted.out()).get("deleted")).hasSize(2);
    assertThat(top).doesNotExist();
    assertThat(top.getParent()).isEmptyDirectory();
    mount.unmount();
  }

  @Test
  void a_snapshot_limit_binds_a_user_and_survives_a_load(@TempDir Path local) {
    Mount mount = cluster.mount(SharedCluster.newFileSystem());
    String name = mount.fileSystem();
    // Like root in a container.
    String create =
        "setpriv --bounding-set=-all --inh-caps=-all "
            + Checkout.CURVEFS
            + " snapshot create ann/set ";
    Shell.bash(mount.root(), "mkdir -p ann/set; head -c 1M /dev/zero > ann/set/f");
    admin("quota", "set", name, "/ann", "--snapshot-bytes", "1536K").ok();
    Shell.bash(mount.root(), create + "v1");
    assertThat(Shell.tryBash(mount.root(), create + "v2").oneLineError()).contains("do not fit");
    assertThat(InProcessCommand.curvefs("quota", "get", mount.path("ann/set")).ok().out())
        .contains("/ann: 1.0 MiB, limit 1.5 MiB");
    mount.unmount();

    admin("dump", name, local.resolve("dump"), "--release").ok();
    cluster.fs("delete", name, "--yes").ok();
    admin(
            "load",
            name,
            local.resolve("dump"),
            "--access-key",
            Cluster.ACCESS_KEY,
            "--secret-key",
            Cluster.SECRET_KEY)
        .ok();

    assertThat(admin("quota", "get", name, "/ann").ok().out()).contains("1.0 MiB, limit 1.5 MiB");
    assertThat(admin("quota", "set", name, "/ann", "--snapshot-bytes", "off").ok().out())
        .doesNotContain("snapshots");
  }

  @Test
  @Tag("long")
  void no_name_of_a_deleted_snapshot_resolves_on_any_mount_even_from_inside_it()
      throws IOException {
    Mount reader = cluster.unmounted(SharedCluster.newFileSystem());
    Mount other = cluster.unmounted(reader.fileSystem());
    Mount.mountAll(reader, other);
    Path tree = other.path("set");
    Path inside = reader.path("set.snapshots/v1/a");
    Shell.bash(other.root(), "mkdir -p set/a/b; echo 0 | tee set/a/{f,0} set/a/b/g");
    snapshot("create", tree, "v1").ok();
    int version = 0;
    for (Mount deleter : List.of(reader, other)) {
      int next = version + 1;
      String names = "stat f b/g %d > /dev/null; test ! -e %d; ls".formatted(version, next);
      Await.until(
          "names from the kernel's cache",
          Duration.ofSeconds(60),
          () -> {
            double before = reader.counted(LOOKUPS);
            Shell.bash(inside, names);
            return reader.counted(LOOKUPS) - before <= 2; // the path to the snapshot
          });
      Shell.bash(tree, "mv a/%d a/%d; echo %2$d > a/f".formatted(version, next));

      // Has a working directory, an open directory and an open file inside the snapshot.
      Process job =
          new ProcessBuilder("bash", "-c", BUSY_UNTIL_INPUT).directory(inside.toFile()).start();
      try (BufferedReader output = job.inputReader(StandardCharsets.UTF_8)) {
        assertThat(output.readLine()).isEqualTo("ready");
        snapshot("delete", deleter.path("set"), "v1").ok();
        job.getOutputStream().close();
        assertThat(output.lines()).containsExactly("open file: " + version);
      } finally {
        job.destroy();
        job.onExit().join();
      }
      assertThat(inside).doesNotExist();

      snapshot("create", tree, "v1").ok();
      assertThat(Shell.bash(inside, "test ! -e %d -a -e %d; ls; cat f".formatted(version, next)))
          .isEqualTo("%d\nb\nf\n%1$d\n".formatted(next));
      version = next;
    }
    Mount.unmountAll(reader, other);
  }

  @Test
  @Tag("long")
  void a_load_keeps_snapshots_and_a_read_only_mount_lists_them(@TempDir Path local) {
    Mount mount = mountWithSnapshot();
    JsonNode created = list(mount.path("set")).at("/0/created");
    mount.unmount();
    String name = mount.fileSystem();
    admin("dump", name, local.resolve("dump"), "--release").ok();
    cluster.fs("delete", name, "--yes").ok();
    admin(
            "load",
            name,
            local.resolve("dump"),
            "--access-key",
            Cluster.ACCESS_KEY,
            "--secret-key",
            Cluster.SECRET_KEY)
        .ok();

    Mount loaded = cluster.unmounted(name);
    Mount readOnly = cluster.unmounted(name, "ro");
    Mount.mountAll(loaded, readOnly);
    assertReadOnly(loaded.path("set.snapshots/v2"));
    assertThat(list(readOnly.path("set")).findValues("created")).containsExactly(created);
    Shell.bash(loaded.root(), "touch set/added");
    assertThat(
            JsonMapper.shared()
                .readTree(snapshot("diff", loaded.path("set"), "v2", "--json").out())
                .findValuesAsString("path"))
        .containsExactly("added");
    assertThat(snapshot("delete", readOnly.path("set"), "v2").oneLineError())
        .containsIgnoringCase("read-only");
    snapshot("delete", loaded.path("set"), "v2").ok();
    assertThat(list(loaded.path("set"))).isEmpty();
    Mount.unmountAll(loaded, readOnly);
  }
}
