package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.objectstore.embedded.EmbeddedS3Options;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What users get wrong: one line that names the thing and the remedy. */
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class BadInputTest {
  private static Cluster cluster;
  private static String fileSystem;
  private static Mount mount;

  /** Takes 15 s, in which the others go on. */
  private static CompletableFuture<Shell.Result> askingNobody;

  /** The same. */
  private static CompletableFuture<Shell.Result> withoutNetwork;

  @TempDir private Path dir;

  /** A mount keeps nothing of its own in the directory that it is mounted on. */
  @TempDir private Path own;

  @BeforeAll
  static void start() {
    askingNobody =
        CompletableFuture.supplyAsync(
            () -> InProcessCommand.curvefs("fs", "list", "--meta", "127.0.0.1:1"));
    withoutNetwork =
        CompletableFuture.supplyAsync(
            () ->
                Shell.run(
                    "unshare", "-n", Checkout.CURVEFS, "fs", "list", "--meta", "127.0.0.1:1"));
    cluster = SharedCluster.get();
    fileSystem = SharedCluster.newFileSystem();
    mount = cluster.mount(fileSystem);
  }

  @AfterAll
  static void unmount() {
    mount.unmount();
  }

  @Test
  void a_file_name_never_promises_a_compression_that_is_not_applied() throws IOException {
    for (String name : List.of("a.jsonl.zst", "a.xz", "a.BZ2", "a.lz4", "a.zip")) {
      assertThat(inCluster("dump", fileSystem, dir.resolve(name)).oneLineError())
          .contains(name, "only with gzip", "curvefs dump " + fileSystem + " - | ");
    }
    assertThat(dir).isEmptyDirectory();

    inCluster("dump", fileSystem, dir.resolve("a.GZ")).ok();
    assertThat(Files.readAllBytes(dir.resolve("a.GZ"))).startsWith(0x1f, 0x8b);
    assertThat(inCluster("backup", dir.resolve("b.gz")).ok().err()).contains("is not compressed");
  }

  @Test
  void a_listen_address_that_the_host_lacks_is_not_reported_as_a_port_in_use() {
    String script =
        "ip link set lo up; exec \"$0\" metaserver --no-auth --id 1 --listen 192.0.2.1:6700"
            + " --data-dir \"$1\"";
    assertThat(Shell.run("unshare", "-n", "sh", "-ec", script, Checkout.CURVEFS, dir).err())
        .contains("--listen needs an address of this host");
  }

  private static Shell.Result inCluster(Object... command) {
    return InProcessCommand.curvefs(
        Stream.concat(Stream.of(command), Stream.of("--meta", cluster.addresses())).toArray());
  }

  private String mountError(Object spec, Object directory, String options) {
    return InProcessCommand.curvefs("mount", spec, directory, "-o", options(options))
        .oneLineError();
  }

  private String options(String more) {
    return (more.contains("mount_wait") ? "" : "mount_wait=120,")
        + "cache_dir="
        + own.resolve("cache")
        + ",log_file="
        + own.resolve("log")
        + more;
  }

  private String createError(String name, String... arguments) {
    Object[] command = new Object[2 + arguments.length];
    command[0] = "create";
    command[1] = name;
    System.arraycopy(arguments, 0, command, 2, arguments.length);
    return cluster.fs(command).oneLineError();
  }

  @Test
  void mounting_something_that_is_no_spec() {
    assertThat(Shell.run(Checkout.MOUNT, "nonsense", dir, "-o", options("")).oneLineError())
        .contains("mount.curvefs: ", "nonsense", "HOST:PORT", "/FSNAME");
    assertThat(mountError("host:port/fs", dir, "")).contains("host:port");
  }

  @Test
  void mounting_a_file_system_that_does_not_exist() {
    assertThat(mountError(cluster.addresses() + "/nosuch", dir, ""))
        .contains("no file system 'nosuch'", fileSystem);
  }

  @Test
  void mounting_from_metaservers_that_do_not_answer() {
    assertThat(mountError("127.0.0.1:1/" + fileSystem, dir, ",mount_wait=1"))
        .contains("127.0.0.1:1", "is it running?");
  }

  @Test
  void mounting_where_nothing_can_be_mounted() throws IOException {
    String spec = cluster.addresses() + "/" + fileSystem;
    assertThat(mountError(spec, dir.resolve("absent"), "")).contains("does not exist", "mkdir");
    Path file = Files.createFile(dir.resolve("file"));
    assertThat(mountError(spec, file, "")).contains("not a directory");
    assertThat(mountError(spec, mount.root(), "")).contains("mounted already", "curvefs umount");
    assertThat(mountError(spec, dir, "")).contains("not empty", "local disk", "Move them away");
    Path empty = Files.createDirectory(dir.resolve("empty"));
    assertThat(mountError(spec, empty, ",writeback,writeback_dir=" + empty.resolve("journal")))
        .contains("writeback_dir=", "is inside the mount itself");
    assertThat(empty).isEmptyDirectory();
  }

  @Test
  void mount_options_that_are_unknown_or_wrong() {
    String spec = cluster.addresses() + "/" + fileSystem;
    assertThat(mountError(spec, dir, ",cache_siez=1G")).contains("cache_siez", "--help");
    assertThat(mountError(spec, dir, ",cache_size=much")).contains("cache_size=much", "20G");
    assertThat(mountError(spec, dir, ",cache_free=tenth")).contains("cache_free=tenth", "10%");
    assertThat(mountError(spec, dir, ",cache_populate=none")).contains("cache_populate=none");
    assertThat(mountError(spec, dir, ",subdir=/nowhere")).contains("subdir=/nowhere");
    assertThat(mountError(spec, dir, ",threads=0")).contains("threads");
  }

  @Test
  void creating_with_bad_keys_or_without_a_bucket() {
    String[] good = {
      "--bucket",
      Cluster.BUCKET,
      "--endpoint",
      cluster.endpoint(),
      "--access-key",
      Cluster.ACCESS_KEY
    };
    assertThat(createError("bad", with(good, "--secret-key", "wrong")))
        .contains("denied", "--secret-key")
        .doesNotContain("wrong");
    assertThat(
            createError(
                "bad",
                "--bucket",
                "no-such-bucket",
                "--endpoint",
                cluster.endpoint(),
                "--access-key",
                Cluster.ACCESS_KEY,
                "--secret-key",
                Cluster.SECRET_KEY))
        .contains("no-such-bucket", "does not exist");
    assertThat(createError("bad", good)).contains("--secret-key");
    assertThat(createError("Bad_Name", with(good, "--secret-key", Cluster.SECRET_KEY)))
        .contains("Bad_Name", "lower-case");
    assertThat(createError(fileSystem, with(good, "--secret-key", Cluster.SECRET_KEY)))
        .contains("already");
    assertThat(cluster.fs("list").ok().out()).doesNotContain("bad ");
  }

  private static String[] with(String[] arguments, String... more) {
    String[] all = Arrays.copyOf(arguments, arguments.length + more.length);
    System.arraycopy(more, 0, all, arguments.length, more.length);
    return all;
  }

  private String cacheClusterError(Object... arguments) {
    return cluster.cacheCluster(arguments).oneLineError();
  }

  @Test
  void registering_memcached_servers_that_are_none_or_do_not_answer() {
    assertThat(cacheClusterError("add", "c", "nonsense")).contains("'nonsense'", "HOST:PORT");
    assertThat(cacheClusterError("add", "c", "127.0.0.1:1,")).contains("HOST:PORT");
    assertThat(cacheClusterError("add", "c", "127.0.0.1:1"))
        .contains("127.0.0.1:1", "check that it is running", "--force");
    assertThat(cacheClusterError("add", "c", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"))
        .contains("127.0.0.1:1", "2 more");
    assertThat(cacheClusterError("add", "c", "no-such-host.invalid:11211"))
        .contains("no-such-host.invalid:11211", "unknown host name");
    assertThat(cacheClusterError("add", "c", cluster.endpoint().replace("http://", "")))
        .contains("not a memcached server");
    try (Memcached narrow = Memcached.start("-I", "512k")) {
      assertThat(cacheClusterError("add", "c", narrow.address()))
          .contains(narrow.address(), "up to 512.0 KiB", "-I 1m");
    }
    assertThat(cacheClusterError("add", "c", "127.0.0.1:0", "--force")).contains("127.0.0.1:0");
    assertThat(cacheClusterError("add", "C_1", "127.0.0.1:1", "--force"))
        .contains("C_1", "lower-case");
    assertThat(cacheClusterError("add", "c", "127.0.0.1:1,127.0.0.1:1", "--force"))
        .contains("twice");
    assertThat(cluster.cacheCluster("list").ok().out()).doesNotContain("127.0.0.1");
  }

  @Test
  void binding_and_removing_memcached_clusters_that_are_not_there_or_in_use() {
    assertThat(cacheClusterError("bind", "absent", "--fs", fileSystem))
        .contains("no memcached cluster 'absent'", "cachecluster add");
    assertThat(cacheClusterError("remove", "absent")).contains("'absent'", "none is registered");
    assertThat(createError("bad", "--bucket", Cluster.BUCKET, "--cache-cluster", "absent"))
        .contains("no memcached cluster 'absent'", "cachecluster add");
    cluster.cacheCluster("add", "used", "127.0.0.1:1", "--force").ok();
    try {
      assertThat(cacheClusterError("add", "used", "127.0.0.1:2", "--force"))
          .contains("'used'", "--replace");
      assertThat(cacheClusterError("bind", "used", "--fs", "nosuch"))
          .contains("no file system 'nosuch'", fileSystem);
      cluster.cacheCluster("bind", "used", "--fs", fileSystem).ok();
      assertThat(cacheClusterError("remove", "used"))
          .contains("'used'", fileSystem, "curvefs cachecluster unbind --fs");
      assertThat(cluster.fs("info", fileSystem).ok().out()).containsPattern("cache_cluster +used");
      assertThat(cluster.cacheCluster("list").ok().out())
          .contains("used by " + fileSystem, "127.0.0.1:1", "does not respond");
      cluster.cacheCluster("unbind", "--fs", fileSystem).ok();
      assertThat(cacheClusterError("remove", "absent"))
          .contains("'absent'", "registered clusters: used");
    } finally {
      cluster.cacheCluster("unbind", "--fs", fileSystem).ok();
      cluster.cacheCluster("remove", "used").ok();
    }
  }

  @Test
  @Order(Integer.MAX_VALUE)
  void asking_metaservers_that_do_not_answer() {
    assertThat(askingNobody.join().oneLineError()).contains("127.0.0.1:1", "is it running?");
  }

  @Test
  @Order(Integer.MAX_VALUE)
  void asking_from_a_host_without_a_network_card() {
    assertThat(withoutNetwork.join().oneLineError()).contains("127.0.0.1:1");
  }

  @Test
  void a_metaserver_on_a_directory_of_another_server_or_cluster() {
    Path data = cluster.dataDirectory(1);
    String address = cluster.address(1);
    String other = "127.0.0.1:" + (Integer.parseInt(address.split(":")[1]) + 1000);
    Path copy = dir.resolve("copy");
    Shell.bash(dir, "mkdir copy && cp " + data + "/identity.properties copy/");

    assertThat(metaserverError("--id", "1", "--listen", address, "--data-dir", data.toString()))
        .contains("another metaserver is running");
    assertThat(metaserverError("--id", "2", "--listen", other, "--data-dir", copy.toString()))
        .contains("belongs to server 1");
    assertThat(metaserverError("--id", "1", "--listen", other, "--data-dir", copy.toString()))
        .contains("metaserver 1 is still running at " + address, "stop it there first");
  }

  @Test
  void checking_replicas_at_a_rate_that_is_none_or_too_low() {
    assertThat(inCluster("cluster", "check", "--rate", "fast").oneLineError())
        .contains("--rate", "fast");
    assertThat(inCluster("cluster", "check", "--rate", "0").oneLineError())
        .contains("--rate must be at least 1M");
  }

  @Test
  void a_metaserver_with_bad_options() throws IOException {
    assertThat(metaserverError("--id", "1")).contains("--listen");
    assertThat(
            metaserverError(
                "--id",
                "1",
                "--listen",
                "127.0.0.1:9",
                "--data-dir",
                dir.toString(),
                "--peers",
                "x"))
        .contains("--peers", "ID=HOST:PORT");
    Path config = dir.resolve("config");
    Files.writeString(config, "id = 1\nlisen = 127.0.0.1:9\n");
    assertThat(metaserverError("--config", config.toString())).contains("lisen", "--help");
  }

  private static String metaserverError(String... arguments) {
    Object[] command = new Object[1 + arguments.length];
    command[0] = "metaserver";
    System.arraycopy(arguments, 0, command, 1, arguments.length);
    return InProcessCommand.curvefs(command).oneLineError();
  }

  @Test
  void unmounting_what_is_not_ours_or_in_use() throws IOException {
    assertThat(InProcessCommand.curvefs("umount", dir).oneLineError())
        .contains("not a CurveFS mount point");
    Files.writeString(mount.path("f"), "x");
    try (var open = Files.newInputStream(mount.path("f"))) {
      assertThat(open.read()).isEqualTo('x');
      assertThat(InProcessCommand.curvefs("umount", mount.root()).oneLineError())
          .contains("in use", "fuser");
    }
    assertThat(InProcessCommand.curvefs("stats", dir.resolve("a\nb")).oneLineError())
        .contains("a\\nb is not in a CurveFS mount");
  }

  @Test
  void a_bucket_that_was_emptied_or_taken_away() throws IOException {
    String spec = cluster.addresses() + "/gone";
    Path point = Files.createDirectory(dir.resolve("point"));
    String endpoint;
    try (EmbeddedS3Server s3 =
        EmbeddedS3Server.start(EmbeddedS3Options.in(dir.resolve("s3"), "bucket"))) {
      endpoint = s3.endpoint();
      cluster
          .fs(
              "create",
              "gone",
              "--bucket",
              "bucket",
              "--endpoint",
              endpoint,
              "--access-key",
              "anyone",
              "--secret-key",
              "anything")
          .ok();
      Shell.bash(dir, "rm -rf s3/bucket/*");
      assertThat(mountError(spec, point, "")).contains("gone", "emptied");
      Shell.bash(dir, "rm -rf s3/bucket");
      assertThat(mountError(spec, point, "")).contains("bucket", "does not exist");
    }
    Await.until( // on a busy host, the short wait may already end at the metaserver
        "an error that names the endpoint",
        Duration.ofMinutes(2),
        () -> {
          String error = mountError(spec, point, ",mount_wait=1");
          return error.contains(endpoint) && error.contains("endpoint");
        });
  }
}
