package io.curvefs.e2e.smoke;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.e2e.fixture.TreeCommands.quota;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The commands that move, protect, limit and inspect data. A second mount checks the results. */
@Timeout(300)
class DataCommandsSmokeTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final List<String> TREE = List.of("./a:one", "./sub/b:two");
  private static final List<String> KEYS = LocalClusterArguments.keys("lab", "lab-secret");

  private static Cluster cluster;
  private static Mount one;
  private static Mount other;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    one = cluster.unmounted(SharedCluster.newFileSystem(Storage.BUCKET, "--trash=1d"));
    other = cluster.unmounted(one.fileSystem(), "attr_timeout=0", "entry_timeout=0");
    Mount.mountAll(one, other);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one, other);
  }

  /** Creates a directory with the contents {@link #TREE}. */
  private static Path createTree(Path root) throws IOException {
    Files.createDirectories(root.resolve("sub"));
    Files.writeString(root.resolve("a"), "one");
    Files.writeString(root.resolve("sub/b"), "two");
    return root;
  }

  /** Returns the path and the text of each file in a directory, as the second mount sees them. */
  private static List<String> contents(String directory) {
    return Shell.bash(other.path(directory), "grep -r '' .").lines().sorted().toList();
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  private static MemoryS3Server startStore() throws IOException {
    MemoryS3Server store = MemoryS3Server.start();
    store.requireKeys(S3Credentials.of("lab", "lab-secret"));
    return store;
  }

  @Test
  @Covers("copy")
  void copy_brings_in_a_directory_or_an_archive_and_finds_differences(@TempDir Path local)
      throws IOException {
    Path source = createTree(local.resolve("source"));
    Shell.bash(source, "tar czf ../source.tar.gz .");

    curvefs("copy", source, one.path("copied")).ok();
    curvefs("copy", local.resolve("source.tar.gz"), one.path("unpacked")).ok();

    assertThat(contents("copied")).isEqualTo(TREE);
    assertThat(contents("unpacked")).isEqualTo(TREE);
    curvefs("copy", "--check", source, one.path("copied")).ok();
    Files.writeString(one.path("copied/a"), "eno");
    assertThat(curvefs("copy", "--check", source, one.path("copied")).exit()).isOne();
  }

  @Test
  @Covers({"clone", "remove"})
  void a_clone_is_independent_of_its_source_and_outlives_it() throws IOException {
    Path source = createTree(one.path("original"));

    curvefs("clone", source, one.path("clone")).ok();
    Files.writeString(one.path("clone/a"), "changed");
    assertThat(contents("original")).isEqualTo(TREE);

    assertThat(json(curvefs("remove", source, "--json")).get("files").asInt()).isEqualTo(2);
    assertThat(other.path("original")).doesNotExist();
    assertThat(contents("clone")).containsExactly("./a:changed", "./sub/b:two");
  }

  @Test
  @Covers("import")
  void imported_objects_are_read_in_place_and_refreshed() throws IOException {
    try (MemoryS3Server store = startStore()) {
      MemoryBucket bucket = store.bucket("datasets");
      bucket.put("set/a", "one");
      bucket.put("set/sub/b", "two");
      List<String> command = line("import", "s3://datasets/set/", one.path("imported"));

      curvefs(line(command, "--endpoint", store.endpoint(), KEYS).toArray()).ok();
      assertThat(contents("imported")).isEqualTo(TREE);

      bucket.put("set/a", "newer");
      bucket.delete("set/sub/b");
      curvefs(line(command, "--delete").toArray()).ok();
      assertThat(contents("imported")).containsExactly("./a:newer");
      assertThat(store.writeRequests()).isEmpty();
    }
  }

  @Test
  @Covers({"source set", "source list", "source remove"})
  void a_source_is_listed_until_it_is_removed() throws IOException {
    String name = one.fileSystem();
    String url = "s3://registered/set/";
    try (MemoryS3Server store = startStore()) {
      store.bucket("registered").put("set/a", "one");

      cluster.run(line("source", "set", name, url, "--endpoint", store.endpoint(), KEYS)).ok();
      assertThat(cluster.run(line("source", "list", name)).ok().out()).contains(url);

      cluster.run(line("source", "remove", name, url)).ok();
      assertThat(cluster.run(line("source", "list", name)).ok().out()).doesNotContain(url);
    }
  }

  @Test
  @Covers("export")
  void export_writes_an_object_for_each_file() throws IOException {
    Path tree = createTree(one.path("exported"));
    try (MemoryS3Server store = startStore()) {
      MemoryBucket bucket = store.bucket("models");

      curvefs(
              line("export", tree, "s3://models/run/", "--endpoint", store.endpoint(), KEYS)
                  .toArray())
          .ok();

      assertThat(bucket.keys()).containsExactly("run/a", "run/sub/b");
      assertThat(bucket.get("run/sub/b").orElseThrow().bytes()).asString().isEqualTo("two");
    }
  }

  @Test
  @Covers({
    "snapshot create",
    "snapshot list",
    "snapshot diff",
    "snapshot restore",
    "snapshot delete"
  })
  void a_snapshot_keeps_a_version_that_can_be_compared_and_restored() throws IOException {
    Path tree = createTree(one.path("versioned"));
    curvefs("snapshot", "create", tree, "v1").ok();
    Shell.bash(tree, "echo changed > a; rm sub/b");

    assertThat(contents("versioned.snapshots/v1")).isEqualTo(TREE);
    assertThat(Shell.tryBash(other.root(), "LC_ALL=C rm versioned.snapshots/v1/a").oneLineError())
        .contains("Read-only file system");
    assertThat(json(curvefs("snapshot", "list", tree, "--json")).findValuesAsString("name"))
        .containsExactly("v1");
    assertThat(json(curvefs("snapshot", "diff", tree, "v1", "--json")).findValuesAsString("change"))
        .containsExactly("modified", "removed");

    curvefs("snapshot", "restore", tree, "v1", one.path("restored")).ok();
    curvefs("snapshot", "restore", tree, "v1", "--in-place").ok();
    curvefs("snapshot", "delete", tree, "v1").ok();

    assertThat(contents("restored")).isEqualTo(TREE);
    assertThat(contents("versioned")).isEqualTo(TREE);
    assertThat(other.path("versioned.snapshots/v1")).doesNotExist();
  }

  @Test
  @Covers({"trash list", "trash restore", "trash empty"})
  void a_removed_tree_can_be_restored_until_the_trash_is_emptied() throws IOException {
    Path tree = createTree(one.path("trashed"));
    Shell.run("rm", "-r", tree).ok();
    assertThat(pathsInTrash()).contains("/trashed");

    curvefs("trash", "restore", tree).ok();
    assertThat(contents("trashed")).isEqualTo(TREE);

    Shell.run("rm", "-r", tree).ok();
    assertThat(cluster.trash("empty", one.fileSystem(), "/trashed").ok().out()).contains("2 files");
    assertThat(pathsInTrash()).doesNotContain("/trashed");
  }

  @Test
  @Covers("trash retention")
  void a_directory_without_retention_keeps_no_files_that_another_mount_deletes()
      throws IOException {
    Path tree = createTree(one.path("brief"));
    assertThat(contents("brief")).isEqualTo(TREE);

    curvefs("trash", "retention", tree, "off").ok();
    Shell.run("rm", other.path("brief/sub/b")).ok();

    JsonNode below = json(curvefs("trash", "retention", other.path("brief/sub"), "--json"));
    assertThat(below.get("trash_seconds").asInt()).isZero();
    assertThat(below.get("inherited").asBoolean()).isTrue();
    Await.until("the purge", TIMEOUT, () -> !pathsInTrash().contains("/brief/sub/b"));
  }

  private static List<String> pathsInTrash() {
    return json(cluster.trash("list", one.fileSystem(), "--json")).findValuesAsString("path");
  }

  @Test
  @Covers({"quota set", "quota get", "quota list", "quota check", "quota remove"})
  void a_quota_limits_a_directory_until_it_is_removed() throws IOException {
    Path tree = createTree(one.path("limited"));
    String grow = "LC_ALL=C truncate -s 2M a";

    quota("set", one, "/limited", "--bytes", "1M").ok();
    one.dropCaches();

    assertThat(Shell.tryBash(tree, grow).oneLineError()).contains("Disk quota exceeded");
    quota("check", one, "/limited").ok();
    assertThat(json(quota("get", one, "/limited", "--json")).get("bytes").asInt()).isEqualTo(6);
    assertThat(json(quota("list", one, "--json")).findValuesAsString("path")).contains("/limited");

    quota("remove", one, "/limited").ok();
    Await.until("the end of the limit", TIMEOUT, () -> Shell.tryBash(tree, grow).exit() == 0);
  }

  @Test
  @Covers({"info", "summary"})
  void info_and_summary_describe_a_file_and_a_tree() throws IOException {
    createTree(one.path("inspected"));

    JsonNode file = json(curvefs("info", other.path("inspected/sub/b"), "--json"));
    JsonNode tree = json(curvefs("summary", other.path("inspected"), "--json"));

    assertThat(file.at("/paths/0").asString()).isEqualTo("/inspected/sub/b");
    assertThat(tree.get("size_bytes").asInt()).isEqualTo(6);
    assertThat(tree.at("/subdirectories/0/size_bytes").asInt()).isEqualTo(3);
  }

  @Test
  void a_user_without_a_token_manages_only_their_own_data(@TempDir Path local)
      throws IOException, URISyntaxException {
    String tree = createTree(one.path("home/data")).toString();
    String closed = createTree(one.path("home/closed")).toString();
    Shell.bash(one.path("home"), "chown 1001 .; chown -R 1001 data; chmod 700 closed");
    Shell.run("chmod", "711", local, cluster.directory()).ok();

    try (OrdinaryUser user = new OrdinaryUser(1001, 1001, local.resolve("user"), cluster, one)) {
      user.run(line("curvefs", "snapshot", "create", tree, "v1")).ok();
      user.run(line("rm", tree + "/a")).ok();
      user.run(line("curvefs", "trash", "restore", tree + "/a")).ok();
      user.run(line("curvefs", "warmup", "add", tree)).ok();

      assertThat(user.run(line("curvefs", "remove", closed)).exit()).isOne();
      assertThat(user.run(line("curvefs", "fs", "list")).out()).contains("authentication required");
    }
    assertThat(contents("home/data.snapshots/v1")).isEqualTo(TREE);
    assertThat(contents("home/data")).isEqualTo(TREE);
    assertThat(contents("home/closed")).isEqualTo(TREE);
  }
}
