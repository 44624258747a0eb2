package io.curvefs.e2e.performance;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import io.curvefs.runtime.flow.AdaptiveConcurrencyLimit;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Serves files as on a host of 128 cores, 1 TiB and eight disks. The store is so slow that the
 * requests in flight show the mount's windows. {@code bench/run ceilings} measures their full size.
 */
@Timeout(300)
@Tag("extended")
class LargeHostTest {
  private static final String NAME = "large-host";
  private static final String JAVA_FLAGS = "-XX:ActiveProcessorCount=128 -Xmx20g";

  /** The heap above and this budget are about the defaults for 1 TiB. */
  private static final String OPTIONS =
      "memory_budget=128G,cache_size=30T,cache_free=1M,allow_writeback";

  private static final int DISKS = 8;
  private static final Duration SLOW = Duration.ofSeconds(2);
  private static final String GETS = "curvefs.s3.requests{verb=GET}";

  /** The window of small downloads before it has grown. */
  private static final int SMALL_GETS_INITIAL = 128;

  /** The originals of what is written to the mount. */
  @TempDir private static Path local;

  private static Cluster cluster;
  private static HttpFaultProxy store;
  private static Memcached memcached;
  private static List<Path> disks;
  private static List<String> shards;
  private static Mount mount;

  @BeforeAll
  static void mount() throws IOException {
    cluster = SharedCluster.get();
    store = new HttpFaultProxy(cluster.endpoint());
    memcached = Memcached.start("-m", "512");
    cluster
        .fs(
            "create",
            NAME,
            "--bucket=" + Cluster.BUCKET,
            "--endpoint=" + store.endpoint(),
            "--access-key=" + Cluster.ACCESS_KEY,
            "--secret-key=" + Cluster.SECRET_KEY,
            Cluster.NO_SMALL_WRITES)
        .ok();
    cluster.cacheCluster("add", NAME, memcached.address()).ok();
    cluster.cacheCluster("bind", NAME, "--fs", NAME).ok();
    disks = IntStream.range(0, DISKS).mapToObj(i -> cluster.directory().resolve(NAME + i)).toList();
    String cacheDir = "cache_dir=" + disks.stream().map(Path::toString).collect(joining(":"));
    mount = cluster.unmounted(NAME, cacheDir, OPTIONS);
    mount.addJavaFlags(JAVA_FLAGS);
    mount.mount();
    Shell.bash(
        local,
        """
        mkdir shards images
        head -c 96M /dev/urandom | split -b 12M -d -a 1 - shards/
        head -c 2M /dev/urandom | split -b 4K -a 3 - images/
        """);
    shards = IntStream.range(0, DISKS).mapToObj(i -> "shards/" + i).toList();
  }

  @AfterEach
  void removeDelay() {
    store.delay(Duration.ZERO);
  }

  @AfterAll
  static void stop() throws IOException {
    mount.unmount();
    cluster.cacheCluster("unbind", "--fs", NAME).ok();
    cluster.cacheCluster("remove", NAME).ok();
    memcached.close();
    store.close();
  }

  /** Returns the most requests that the action had in flight, without repeated ones. */
  private static double peakRequestsOf(Runnable action) {
    double reissued = mount.counted("curvefs.s3.reissued");
    store.delay(SLOW);
    store.takePeakDelayed();
    action.run();
    store.delay(Duration.ZERO);
    return store.takePeakDelayed() - (mount.counted("curvefs.s3.reissued") - reissued);
  }

  private static void save(String shard, Path directory) {
    Shell.run("cp", local.resolve(shard), directory).ok();
  }

  private static void assertSameFiles(String original, Path copy) {
    Shell.run("diff", "-r", local.resolve(original), copy).ok();
  }

  @Test
  void a_warmup_of_small_files_widens_its_window_and_fills_every_disk() {
    Path images = mount.path("images");
    InProcessCommand.curvefs("copy", local.resolve("images"), images).ok();
    mount.dropCaches();

    assertThat(peakRequestsOf(() -> Warmup.run("add", "--storage", "disk", images).ok()))
        .isGreaterThan(SMALL_GETS_INITIAL);

    double gets = mount.counted(GETS);
    assertSameFiles("images", images);
    assertThat(mount.counted(GETS)).isEqualTo(gets);
    assertThat(disks).allMatch(disk -> hasFile(disk, "*/blocks/*", "+0"));
  }

  @Test
  void a_save_widens_its_window_and_memcached_serves_it_over_several_connections()
      throws IOException {
    Path saved = Files.createDirectory(mount.path("saved"));

    assertThat(peakRequestsOf(() -> Concurrently.forEach(shards, shard -> save(shard, saved))))
        .isGreaterThan(AdaptiveConcurrencyLimit.INITIAL);

    Warmup.run("add", "--storage", "memcached", saved).ok();
    mount.dropCaches();
    double gets = mount.counted(GETS);
    assertSameFiles("shards", saved);
    assertThat(mount.counted(GETS)).isEqualTo(gets);
    assertThat(memcached.counted("curr_connections") - 1)
        .as("the connections besides the one that asks")
        .isGreaterThan(1);
  }

  @Test
  void a_save_with_write_back_uses_every_disk() throws IOException {
    Path saved = Files.createDirectory(mount.path("journaled"));
    InProcessCommand.curvefs("writeback", "enable", saved).ok();
    Set<Path> used = new HashSet<>();
    store.delay(SLOW);

    for (String shard : shards) {
      save(shard, saved);
      disks.stream().filter(disk -> hasFile(disk, "*/writeback*/*", "+4M")).forEach(used::add);
    }

    assertThat(used).hasSize(DISKS);
    store.delay(Duration.ZERO);
    InProcessCommand.curvefs("writeback", "wait", saved).ok();
    mount.dropCaches();
    assertSameFiles("shards", saved);
  }

  /** Takes the arguments of find(1). Ignores the errors for files that are removed meanwhile. */
  private static boolean hasFile(Path disk, String path, String size) {
    return !Shell.run("find", disk, "-type", "f", "-path", path, "-size", size).out().isEmpty();
  }
}
