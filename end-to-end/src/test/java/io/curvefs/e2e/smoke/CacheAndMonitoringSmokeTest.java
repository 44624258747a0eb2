package io.curvefs.e2e.smoke;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.KernelVersion;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The caches of a mount, and the commands and metrics that show what it is doing. */
@Timeout(300)
class CacheAndMonitoringSmokeTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final byte[] SHARD = new byte[1 << 20];
  private static final boolean HAS_PASSTHROUGH = KernelVersion.isAtLeast(6, 9);

  private static Cluster cluster;
  private static String metricsAddress;
  private static Path accessLog;
  private static Mount writer;
  private static Mount reader;

  @BeforeAll
  static void mount() {
    new Random(1).nextBytes(SHARD);
    cluster = SharedCluster.get();
    String name = SharedCluster.newFileSystem(Storage.BUCKET, Cluster.NO_SMALL_WRITES);
    metricsAddress = "127.0.0.1:" + FreePorts.pair();
    accessLog = cluster.directory().resolve(name + "-access.log");
    writer = cluster.unmounted(name, "metrics=" + metricsAddress, "access_log=" + accessLog);
    reader = HAS_PASSTHROUGH ? cluster.unmounted(name, "passthrough") : cluster.unmounted(name);
    Mount.mountAll(writer, reader);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(writer, reader);
  }

  /** Writes {@link #SHARD}, and returns its path on the reader, which has not cached it. */
  private static Path uncached(String name) throws IOException {
    Files.createDirectories(writer.path(name).getParent());
    Files.write(writer.path(name), SHARD);
    return reader.path(name);
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  private static double percentOnDisk(Path path) {
    return json(curvefs("warmup", "check", path, "--json")).at("/tiers/disk/percent").asDouble(-1);
  }

  /** Reads past the page cache and the mount's memory, and returns the number of GET requests. */
  private static double getsToRead(Path file) throws IOException {
    MountControlClient.containing(file).dropMemory();
    double before = reader.distinctGets();
    Shell.bash(
        writer.root(),
        "dd if=%s bs=1M iflag=direct status=none | cmp - %s"
            .formatted(file, reader.root().relativize(file)));
    return reader.distinctGets() - before;
  }

  @Test
  void a_read_fills_the_disk_cache_for_the_next_one() throws IOException {
    Path file = uncached("read-twice");

    assertThat(getsToRead(file)).isPositive();
    Await.until("the file in the disk cache", TIMEOUT, () -> percentOnDisk(file) == 100);

    assertThat(getsToRead(file)).isZero();
  }

  @Test
  @Covers({"warmup add", "warmup check", "warmup unpin", "warmup evict"})
  void a_warmed_file_is_read_without_the_store_until_it_is_evicted() throws IOException {
    Path file = uncached("warmed/shard");
    assertThat(percentOnDisk(file)).isZero();

    curvefs("warmup", "add", file.getParent(), "--pin").ok();
    assertThat(percentOnDisk(file)).isEqualTo(100);
    assertThat(getsToRead(file)).isZero();

    assertThat(curvefs("warmup", "list", reader.root()).ok().out())
        .containsPattern("pinned 1.0 MiB at .*/warmed");

    assertThat(curvefs("warmup", "unpin", reader.root()).ok().out()).contains("1.0 MiB unpinned");
    assertThat(curvefs("warmup", "list", reader.root()).ok().out()).doesNotContain("pinned");
    curvefs("warmup", "evict", file).ok();
    assertThat(getsToRead(file)).isPositive();
  }

  @Test
  @Covers({"job list", "job cancel"})
  void root_lists_and_cancels_all_jobs_and_a_user_only_her_own(@TempDir Path local)
      throws Exception {
    Path directory = uncached("jobs/0").getParent();
    Shell.bash(writer.path("jobs"), "chmod 777 .; for i in 1 2; do cp 0 $i; done");
    Shell.run("chmod", "711", local, cluster.directory()).ok();
    Shell.bash(local, "mkfifo -m 666 input");
    String[] warm = {
      "warmup", "add", directory.toString(), "--threads=1", "--bandwidth=4K", "--detached"
    };
    String ofRoot = curvefs((Object[]) warm).ok().out().strip();
    String root = reader.root().toString();
    try (OrdinaryUser user =
            new OrdinaryUser(61001, 61001, local.resolve("user"), cluster, reader);
        RandomAccessFile input = new RandomAccessFile(local.resolve("input").toFile(), "rw")) {
      String warmup =
          user.run(Stream.concat(Stream.of("curvefs"), Stream.of(warm)).toList())
              .ok()
              .out()
              .strip();
      assertThat(
              json(user.run(List.of("curvefs", "job", "list", "--json"))).findValuesAsString("id"))
          .containsExactly(warmup);
      assertThat(user.run(List.of("curvefs", "job", "cancel", ofRoot)).exit()).isOne();

      // The copy waits for the rest of its archive.
      Shell.bash(local, "head -c 1M /dev/zero > f; tar cf tar f");
      input.write(Files.readAllBytes(local.resolve("tar")), 0, 32 << 10);
      CompletableFuture<Shell.Result> copy =
          CompletableFuture.supplyAsync(
              () -> user.run(List.of("curvefs", "copy", local + "/input", directory + "/copy")));
      Await.until("the copy", TIMEOUT, () -> curvefs("job", "list", root).out().contains("copy"));
      JsonNode jobs = json(curvefs("job", "list", root, "--json"));
      JsonNode job =
          jobs.valueStream()
              .filter(one -> one.get("kind").asString().equals("copy"))
              .findFirst()
              .orElseThrow();
      String id = job.get("id").asString();
      assertThat(jobs.findValuesAsString("id")).contains(ofRoot, warmup);
      assertThat(job.get("uid").asInt()).isEqualTo(61001);
      assertThat(job.get("pid").asLong()).isPositive();
      assertThat(job.get("path").asString()).isEqualTo(directory + "/copy");
      String stranger =
          "setpriv --reuid 61002 --regid 61002 --clear-groups getfattr --only-values -n"
              + " system.curvefs.tree.jobs.%s .";
      assertThat(Shell.bash(reader.root(), stranger.formatted("list."))).isEmpty();
      assertThat(Shell.tryBash(reader.root(), stranger.formatted("cancel." + id)).exit()).isOne();

      curvefs("job", "cancel", id, warmup, ofRoot, "--mount", root).ok();

      assertThat(copy.get().out()).contains("cancelled by root");
      Await.until("no jobs", TIMEOUT, () -> curvefs("job", "list", root).out().contains("no jobs"));
      assertThat(user.run(List.of("curvefs", "warmup", "status", warmup)).out())
          .contains("cancelled by root");
    }
  }

  @Test
  @Covers({"warmup list", "warmup status", "warmup cancel"})
  void a_warmup_runs_in_the_background_until_it_is_cancelled() throws IOException {
    Path directory = uncached("cancelled/0").getParent();
    Shell.bash(writer.path("cancelled"), "for i in 1 2 3; do head -c 1M /dev/urandom > $i; done");

    // With one thread at this rate, the job would outlast the test's timeout.
    String job =
        curvefs("warmup", "add", directory, "--threads=1", "--bandwidth=4K", "--detached")
            .ok()
            .out()
            .strip();
    Object[] status = {"warmup", "status", job, "--mount", reader.root(), "--json"};
    Await.until(
        "the start of the job",
        TIMEOUT,
        () -> json(curvefs(status)).at("/job/state").asString().equals("RUNNING"));
    assertThat(curvefs("warmup", "list", reader.root()).ok().out()).contains("running");

    curvefs("warmup", "cancel", job, "--mount", reader.root()).ok();

    Await.until("the end of the job", TIMEOUT, () -> curvefs(status).out().contains("CANCELLED"));
    assertThat(percentOnDisk(directory)).isLessThan(100);
  }

  @Test
  void passthrough_reads_a_cached_snapshot_without_the_mount_process() throws IOException {
    assumeTrue(HAS_PASSTHROUGH, "passthrough needs Linux 6.9");
    curvefs("snapshot", "create", uncached("frozen/shard").getParent(), "v1").ok();
    Path file = reader.path("frozen.snapshots/v1/shard");
    curvefs("warmup", "add", file).ok();
    double opens = reader.counted("curvefs.fuse.opens.local");
    double bytes = reader.counted("curvefs.fuse.bytes.read");

    assertThat(Files.readAllBytes(file)).isEqualTo(SHARD);

    assertThat(reader.counted("curvefs.fuse.opens.local")).isEqualTo(opens + 1);
    assertThat(reader.counted("curvefs.fuse.bytes.read")).isEqualTo(bytes);
  }

  @Test
  @Covers({"stats", "profile"})
  void stats_the_metrics_endpoint_and_the_access_log_count_requests() {
    Shell.bash(writer.root(), "for i in 1 2 3; do ln -s target link$i; done");

    JsonNode stats = json(curvefs("stats", writer.root(), "--json"));
    assertThat(stats.get("curvefs.fuse.operations{operation=SYMLINK}").asInt()).isEqualTo(3);
    assertThat(Scrape.of(URI.create("http://" + metricsAddress + "/metrics")).samples())
        .anySatisfy(
            (series, value) -> {
              assertThat(series)
                  .startsWith("curvefs_fuse_operations")
                  .containsIgnoringCase("symlink");
              assertThat(value).isEqualTo(3);
            });
    Await.until(
        "the requests in the access log",
        TIMEOUT,
        () ->
            Files.readAllLines(accessLog).stream()
                    .filter(line -> line.contains("] symlink ("))
                    .count()
                == 3);
    assertThat(curvefs("profile", accessLog).ok().out()).containsPattern("symlink +3 ");
  }

  @Test
  @Covers("doctor")
  void doctor_reports_the_tier_that_served_a_command() throws IOException {
    Path file = uncached("diagnosed");

    JsonNode report =
        json(Shell.run(Checkout.CURVEFS, "doctor", reader.root(), "--json", "--", "cksum", file));

    assertThat(report.at("/tiers/store/bytes").asInt()).as("%s", report).isEqualTo(SHARD.length);
  }

  @Test
  @Covers("top")
  void top_lists_the_user_who_loads_the_metaservers() {
    Shell.bash(writer.root(), "mkdir -m 777 busy");
    String job =
        "setpriv --reuid 1003 --regid 1003 --clear-groups sh -c 'mkdir d; sleep 0.2; rmdir d'";

    Await.until(
        "a heartbeat that reports the job",
        TIMEOUT,
        () -> {
          Shell.bash(writer.path("busy"), job);
          return json(cluster.run(List.of("top", writer.root().toString(), "--json")))
              .path("jobs")
              .valueStream()
              .anyMatch(
                  row ->
                      row.path("uid").asInt(0) == 1003
                          && row.path("meta_requests_per_second").asDouble() > 0);
        });
  }
}
