package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs snapshot create}. Each test has its own directory. */
@Tag("extended")
@Timeout(300)
class SnapshotCreateTest {
  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find . -printf '%p %y %m %U %G %n %T@ %l\\n' | sort
      find . -type f -print0 | sort -z | xargs -0 md5sum
      find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
      """;

  private static Cluster cluster;
  private static Mount mount;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    mount = cluster.mount(SharedCluster.newFileSystem(Storage.BUCKET), "negative_timeout=600");
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  private static Shell.Result create(Path tree, Object... more) {
    return curvefs(Stream.concat(Stream.of("snapshot", "create", tree), Stream.of(more)).toArray());
  }

  private static void transfer(String command, Object from, Object to, MemoryS3Server s3) {
    curvefs(command, from, to, "--endpoint", s3.endpoint(), "--access-key=a", "--secret-key=b")
        .ok();
  }

  @Test
  void a_snapshot_equals_its_source_and_outlives_it() {
    Shell.bash(
        mount.root(),
        """
        mkdir -p all/src/{a/b,.snapshots,$'d\\xe9\\n'}; setfacl -d -m u:77:rwx all; cd all/src
        head -c 5M /dev/urandom > a/big; ln a/big a/b/again; echo mine > .snapshots/data
        ln -s nowhere link; chown -h 7:8 link; mkfifo -m 640 pipe
        echo run > tool; chown 5:6 tool; chmod 6751 tool; setcap cap_net_raw+ep tool
        setfattr -n user.a -v 1 . a/big; setfacl -m u:9:r a/big; setfacl -d -m g:9:rx a; chmod 2555 a/b
        touch -h -d '1999-01-02 03:04:05.123456789' . link a; test ! -e ../src.snapshots
        """);
    String expected = Shell.bash(mount.path("all/src"), DESCRIBE);

    assertThat(create(mount.path("all/src"), "v1").ok().out())
        .contains("all/src.snapshots/v1: 3 files (5.0 MiB) and 5 directories");

    Shell.bash(mount.root(), "rm -r all/src");
    mount.dropCaches();
    assertThat(Shell.bash(mount.path("all/src.snapshots/v1"), DESCRIBE)).isEqualTo(expected);
  }

  @Test
  void a_snapshot_shares_cached_blocks_and_can_be_warmed_exported_and_mounted() throws IOException {
    String sums =
        Shell.bash(
            mount.root(),
            "mkdir use; cd use; for f in a b; do head -c 1M /dev/urandom > $f; done; md5sum *");
    create(mount.path("use"), "v1").ok();
    Path snapshot = mount.path("use.snapshots/v1");
    mount.dropCaches();
    double gets = mount.distinctGets();

    curvefs("warmup", "add", snapshot).ok();
    assertThat(mount.distinctGets()).isEqualTo(gets + 2);
    assertThat(Shell.bash(mount.path("use"), "md5sum *")).isEqualTo(sums);
    assertThat(Shell.bash(snapshot, "md5sum *")).isEqualTo(sums);
    assertThat(mount.distinctGets()).isEqualTo(gets + 2);

    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      MemoryBucket bucket = s3.bucket("exports");
      transfer("export", snapshot, "s3://exports/v1", s3);
      assertThat(mount.path("use/a")).hasBinaryContent(bucket.get("v1/a").orElseThrow().bytes());
    }

    Mount version = cluster.mount(mount.fileSystem(), "subdir=/use.snapshots/v1");
    assertThat(Shell.bash(version.root(), "md5sum *")).isEqualTo(sums);
    assertThat(Shell.tryBash(version.root(), "touch c").err()).contains("Read-only file system");
    assertThat(create(version.root(), "v2").err()).contains("already part of a snapshot");
    version.unmount();
  }

  @Test
  void a_snapshot_of_the_root_omits_other_snapshots_and_keep_deletes_older_ones() {
    Shell.bash(mount.root(), "mkdir nested; echo 1 > nested/f");
    create(mount.path("nested"), "inner").ok();
    create(mount.root(), "v1").ok();
    assertThat(create(mount.root(), "v1").err()).contains("'v1' already exists");

    JsonNode result =
        JsonMapper.shared().readTree(create(mount.root(), "v2", "--keep=1", "--json").ok().out());

    assertThat(result.get("deleted")).hasToString("[\"v1\"]");
    assertThat(Shell.bash(mount.root(), "ls -A .snapshots")).isEqualTo("v2\n");
    Path snapshot = Path.of(result.get("path").asString());
    assertThat(snapshot.resolve("nested/f")).hasContent("1");
    assertThat(snapshot.resolve("nested.snapshots")).doesNotExist();
    assertThat(snapshot.resolve(".snapshots")).doesNotExist();
  }

  @Test
  void only_imported_files_without_versions_cause_a_warning() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start()) {
      s3.bucket("plain").put("small", "1");
      s3.bucket("plain").putGenerated("large", 3L << 30, 1);
      s3.bucket("versioned").enableVersioning();
      s3.bucket("versioned").put("f", "before");
      transfer("import", "s3://plain", mount.path("imported/plain"), s3);
      transfer("import", "s3://versioned", mount.path("imported/versioned"), s3);

      assertThat(create(mount.path("imported"), "v1").ok().err())
          .contains("warning: 2 files were imported without object versions");

      s3.bucket("versioned").put("f", "after");
      assertThat(mount.path("imported.snapshots/v1/versioned/f")).hasContent("before");
    }
  }

  @Test
  void bad_arguments_are_explained_and_create_nothing() {
    Shell.bash(mount.root(), "mkdir -p bad/d; touch bad/f");

    assertThat(create(mount.path("bad/f"), "v").err()).contains("bad/f: not a directory");
    assertThat(create(mount.path("bad/none"), "v").err()).contains("bad/none: does not exist");
    assertThat(create(mount.path("bad/d"), "a/b").err()).contains("invalid snapshot name");
    assertThat(create(mount.path("bad/d"), "v", "--keep=0").err()).contains("at least 1");
    assertThat(Shell.bash(mount.root(), "ls -A bad")).isEqualTo("d\nf\n");
  }

  @Test
  void a_file_system_on_volumes_rejects_snapshots() {
    Mount onVolume = cluster.mount(SharedCluster.newFileSystem(Storage.VOLUME));

    Shell.Result result = create(onVolume.root(), "v1");

    assertThat(result.exit()).isEqualTo(1);
    assertThat(result.err()).contains("is on volumes");
    onVolume.unmount();
  }

  @Test
  void snapshots_are_hidden_from_walks_but_can_be_found() {
    Path top = mount.path("walk");
    Shell.bash(mount.root(), "mkdir -p walk/{a,locked/b,own,own.snapshots/x}; echo 1 > walk/a/f");
    String before = Shell.bash(top, "find . | sort");
    assertThat(create(top.resolve("a"), "v1").ok().err()).isEmpty();
    create(top.resolve("locked/b"), "v2").ok();
    create(top, "v3").ok();

    assertThat(Shell.bash(top, "chown -R 7 .; find . | sort")).isEqualTo(before);
    curvefs("clone", top, mount.path("walk-clone")).ok();
    assertThat(Shell.bash(mount.path("walk-clone"), "find . | sort")).isEqualTo(before);
    assertThat(curvefs("warmup", "add", top).ok().out()).contains("1 file");
    assertThat(Shell.bash(top, "cp -a a.snapshots ../copy.snapshots; ls .."))
        .contains("copy.snapshots");
    assertThat(create(top.resolve("own"), "v4").ok().err()).contains("stays in listings");

    Mount listing = cluster.mount(mount.fileSystem(), "ro,list_snapshots");
    try {
      assertThat(Shell.bash(listing.path("walk"), "ls")).contains("a.snapshots");
      String json = curvefs("snapshot", "list", "-r", "--json", listing.path("walk")).ok().out();
      assertThat(JsonMapper.shared().readTree(json).findValuesAsString("name"))
          .containsExactlyInAnyOrder("v1", "v2", "v3", "v4");
    } finally {
      listing.unmount();
    }
    Shell.Result unprivileged =
        Shell.tryBash(
            top,
            "chmod 711 locked; setpriv --bounding-set=-all --inh-caps=-all "
                + Checkout.CURVEFS
                + " snapshot list -r .");
    assertThat(unprivileged.out()).contains("a.snapshots/v1").doesNotContain("b.snapshots");
    assertThat(unprivileged.err()).contains("locked: no permission");
    assertThat(unprivileged.exit()).isOne();

    assertThat(Shell.tryBash(top, "rm -r locked").err()).contains("not empty");
    assertThat(mount.log()).contains("hidden snapshot directory 'b.snapshots'");
    assertThat(curvefs("snapshot", "list", top.resolve("locked")).ok().err())
        .contains("add --recursive");
    assertThat(curvefs("remove", top.resolve("locked")).err())
        .contains("locked/b.snapshots/v2", "snapshot delete");
    curvefs("snapshot", "delete", top.resolve("locked/b"), "v2").ok();
    Shell.bash(top, "rm -r locked");
  }
}
