package io.curvefs.e2e.smoke;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Administration of file systems, volumes, shared caches and sites. */
@Timeout(300)
class StorageSmokeTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final long MIB = 1 << 20;

  private static Cluster cluster;
  private static String fileSystem;
  private static Mount mount;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    fileSystem = SharedCluster.newFileSystem(Storage.BUCKET, Cluster.NO_SMALL_WRITES);
    mount = cluster.mount(fileSystem, "cache_size=0", "memcached_populate=all");
  }

  @Test
  @Covers({"fs create", "fs list", "fs set", "fs info", "fs release-held", "fs delete"})
  void a_file_system_is_created_changed_and_deleted_with_its_objects() throws IOException {
    String name = "short-lived";
    cluster.createFileSystem(Storage.BUCKET, name);
    assertThat(cluster.fs("list").ok().out()).contains(name);
    Mount own = cluster.mount(name);
    write(own.path("held"), 200_001);
    write(own.path("trashed"), 200_002);
    Path held = object(name, 200_001);
    Path trashed = object(name, 200_002);
    cluster.fs("backup", name).ok();

    Files.delete(own.path("held"));
    cluster.fs("set", name, "--trash", "1d").ok();
    Files.delete(own.path("trashed"));
    own.unmount();

    Await.until("the held object", TIMEOUT, () -> info(name).get("held_bytes").asInt() == 200_001);
    assertThat(info(name).get("trash_inodes").asInt()).isOne();
    cluster.fs("release-held", name).ok();
    Await.until("the deletion of the held object", TIMEOUT, () -> Files.notExists(held));
    assertThat(trashed).exists();

    cluster.fs("delete", name, "--yes").ok();
    Await.until("the deletion", TIMEOUT, () -> !cluster.fs("list").ok().out().contains(name));
    assertThat(trashed).doesNotExist();
  }

  @Test
  @Covers("compact")
  void compact_merges_the_objects_of_a_file() {
    Path file = mount.path("appended");
    Shell.bash(mount.root(), "printf abc > appended; printf def >> appended");
    assertThat(json(curvefs("info", file, "--json")).get("objects").asInt()).isEqualTo(2);

    curvefs("compact", file).ok();

    assertThat(json(curvefs("info", file, "--json")).get("objects").asInt()).isOne();
    mount.dropCaches();
    assertThat(file).hasContent("abcdef");
  }

  @Test
  @Covers({
    "cachecluster add",
    "cachecluster bind",
    "cachecluster list",
    "cachecluster add-server",
    "cachecluster remove-server",
    "cachecluster unbind",
    "cachecluster remove"
  })
  void a_running_mount_reads_from_the_current_servers_of_its_cache_cluster() throws IOException {
    try (Memcached first = Memcached.start("-m", "64");
        Memcached second = Memcached.start("-m", "64")) {
      cluster.cacheCluster("add", "smoke", first.address()).ok();
      cluster.cacheCluster("bind", "smoke", "--fs", fileSystem).ok();
      awaitCacheServers(1);
      byte[] data = write(mount.path("cached"), 200_003);
      awaitReadWithoutBucket(mount, "cached", data);
      assertThat(first.counted("get_hits")).isPositive();

      cluster.cacheCluster("add-server", "smoke", second.address()).ok();
      awaitCacheServers(2);
      cluster.cacheCluster("remove-server", "smoke", first.address()).ok();
      awaitCacheServers(1);
      first.kill();
      awaitReadWithoutBucket(mount, "cached", data);
      assertThat(second.counted("get_hits")).isPositive();
      assertThat(cluster.cacheCluster("list").ok().out())
          .contains("smoke  (used by " + fileSystem + ")", second.address())
          .doesNotContain(first.address());

      cluster.cacheCluster("unbind", "--fs", fileSystem).ok();
      awaitCacheServers(0);
      cluster.cacheCluster("remove", "smoke").ok();
      assertThat(cluster.cacheCluster("list").ok().out()).doesNotContain(second.address());
    }
  }

  @Test
  @Covers({"site add", "site list", "site remove"})
  void a_mount_at_a_site_reads_from_the_replica_and_what_that_lacks_from_the_bucket()
      throws IOException {
    byte[] replicated = write(mount.path("replicated"), 200_004);
    byte[] recent = write(mount.path("recent"), 200_005);
    try (MemoryS3Server replica = MemoryS3Server.start()) {
      replicate(object(fileSystem, 200_004), replica);
      site(
          "add",
          "oslo",
          "--replica=s3://copy",
          "--replica-endpoint=" + replica.endpoint(),
          "--replica-access-key=reader",
          "--replica-secret-key=secret");
      assertThat(site("list")).contains("oslo", "copy");
      Mount remote = cluster.mount(fileSystem, "site=oslo", "cache_size=0");

      awaitReadWithoutBucket(remote, "replicated", replicated);
      assertThat(remote.counted("curvefs.replica.bytes.received"))
          .isGreaterThanOrEqualTo(replicated.length);
      assertThat(remote.path("recent")).hasBinaryContent(recent);
      assertThat(remote.distinctGets()).isPositive();

      remote.unmount();
      site("remove", "oslo");
      assertThat(site("list")).doesNotContain("oslo");
    }
  }

  @Test
  @Covers({
    "volume add",
    "volume expand",
    "volume set",
    "volume list",
    "volume usage",
    "volume defrag"
  })
  void files_are_stored_and_defragmented_on_volumes_that_were_added_expanded_and_moved()
      throws IOException {
    String name = "on-volumes";
    Path first = cluster.newVolume("smoke-first", 129 * MIB);
    cluster.createOnVolume(name, first);
    cluster.volume("add", name, Cluster.uri(cluster.newVolume("smoke-second", 129 * MIB))).ok();
    cluster.newVolume("smoke-second", 257 * MIB);
    cluster.volume("expand", name, 2).ok();
    Path moved = Files.move(first, first.resolveSibling("smoke-moved"));
    cluster.volume("set", name, 1, "--uri", Cluster.uri(moved)).ok();
    assertThat(cluster.volume("list", name).ok().out()).contains("smoke-moved", "smoke-second");

    Mount own = cluster.mount(name);
    String sums =
        Shell.bash(
            own.root(),
            """
            for piece in 1 2 3 4; do for file in a b; do head -c 64K /dev/urandom >> $file; done; done
            md5sum a b
            """);
    assertThat(cluster.usage(name).total()).isEqualTo(384 * MIB);
    assertThat(cluster.usage(name).used()).isPositive();
    JsonNode plan = json(cluster.volume("defrag", name, "--plan", "--json"));
    assertThat(plan.at("/before/fragmented_files").asInt()).isPositive();

    // A closed file counts as open, and is skipped, until the mount's next heartbeat.
    Await.until(
        "contiguous files",
        TIMEOUT,
        () ->
            json(cluster.volume("defrag", name, "--json")).at("/after/fragmented_files").asInt()
                == 0);

    own.dropCaches();
    assertThat(Shell.bash(own.root(), "md5sum a b")).isEqualTo(sums);
    own.unmount();
  }

  private static byte[] write(Path file, int bytes) throws IOException {
    byte[] data = new byte[bytes];
    new Random(TestSeed.get()).nextBytes(data);
    Files.write(file, data);
    return data;
  }

  /** Returns the object of a file, which the tests tell from the others by its length. */
  private static Path object(String name, int bytes) {
    return cluster.objects(name).stream()
        .filter(key -> key.toString().endsWith("_" + bytes))
        .findFirst()
        .orElseThrow();
  }

  private static void replicate(Path object, MemoryS3Server replica) throws IOException {
    String key = cluster.directory().resolve("s3/" + Cluster.BUCKET).relativize(object).toString();
    replica.bucket("copy");
    try (ObjectStore store =
        S3ObjectStore.open(() -> replica.location("copy"), S3ConnectionLimits.forMount())) {
      store.put(key, List.of(ByteBuffer.wrap(Files.readAllBytes(object)))).join();
    }
  }

  /** Repeats the read, because a mount turns to the bucket if a cache or a replica is slow. */
  private static void awaitReadWithoutBucket(Mount reader, String name, byte[] expected) {
    Await.until(
        "a read of " + name + " without a GET",
        TIMEOUT,
        () -> {
          reader.dropCaches();
          double gets = reader.distinctGets();
          assertThat(reader.path(name)).hasBinaryContent(expected);
          return reader.distinctGets() == gets;
        });
  }

  private static void awaitCacheServers(int count) {
    Await.until(
        count + " memcached servers",
        TIMEOUT,
        () -> mount.counted("curvefs.memcached.memory.bytes.max") == count * 64 * MIB);
  }

  private static String site(String... arguments) {
    return cluster.run(line("site", List.of(arguments), "--fs", fileSystem)).ok().out();
  }

  private static JsonNode info(String name) {
    return json(cluster.fs("info", name, "--json"));
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }
}
