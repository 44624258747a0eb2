package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;

/**
 * Eight mounts load one cold checkpoint at the same moment, from a store with 30 ms latency. They
 * need the machine to themselves: a starved mount loses its leases, and others download its blocks.
 */
@Tag("long")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ClusterDownloadTest {
  private static final int MOUNTS = 8;
  private static final int BLOCKS = 32;
  private static final String GETS = "curvefs.s3.requests{verb=GET}";
  private static final String LEASES = "curvefs.cache.leases.acquired";
  private static final String WAITS = "curvefs.cache.leases.waits";
  private static final String TIMEOUTS = "curvefs.cache.leases.timeouts";
  private static final Duration AWAIT_MAX = Duration.ofSeconds(60);

  private static Cluster cluster;
  private static Memcached memcached;
  private static List<Mount> mounts;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1);
    cluster.s3().kill();
    cluster.startS3("--latency-millis", "30");
    memcached = Memcached.start("-m", "512");
    cluster.createFileSystem(Storage.BUCKET, "models");
    cluster.cacheCluster("add", "shared", memcached.address()).ok();
    cluster.cacheCluster("bind", "shared", "--fs", "models").ok();
    mounts =
        IntStream.range(0, MOUNTS)
            .mapToObj(i -> cluster.unmounted("models", "cache_size=0", "memory_budget=400M"))
            .toList();
    mounts.parallelStream().forEach(Mount::mount);
  }

  @AfterAll
  static void stop() {
    cluster.close();
    memcached.close();
  }

  /** Returns the checksum of a new file that no cache holds. */
  private static String write(String name, int blocks) {
    Mount writer = mounts.get(0);
    String script = "head -c %dM /dev/urandom | tee %s | cksum".formatted(4 * blocks, name);
    String checksum = Shell.bash(writer.root(), script);
    writer.dropCaches();
    return checksum;
  }

  private static CompletableFuture<String> load(Mount mount, String name) {
    return CompletableFuture.supplyAsync(
        () -> Shell.bash(mount.root(), "dd if=" + name + " bs=1M status=none | cksum"),
        work -> new Thread(work).start());
  }

  private static double sum(List<Mount> some, String metric) {
    return some.stream().mapToDouble(mount -> mount.counted(metric)).sum();
  }

  @Test
  @Order(1)
  void each_block_is_downloaded_once() {
    String checksum = write("model", BLOCKS);
    double before = sum(mounts, GETS);

    List<CompletableFuture<String>> loads = mounts.stream().map(m -> load(m, "model")).toList();

    loads.forEach(load -> assertThat(load.join()).isEqualTo(checksum));
    double gets = sum(mounts, GETS) - before;
    List<Double> shares = mounts.stream().map(mount -> mount.counted(LEASES)).toList();
    System.out.printf("%.0f GETs for %d blocks, leases of each mount: %s%n", gets, BLOCKS, shares);
    assertThat(gets).isBetween((double) BLOCKS, 1.1 * BLOCKS);
  }

  @Test
  @Order(2)
  void the_others_finish_when_the_lease_holder_is_killed() {
    int blocks = BLOCKS / 2;
    String checksum = write("orphaned", blocks);
    List<Mount> others = new ArrayList<>(mounts);
    Mount holder = others.remove(MOUNTS - 1);
    double leases = holder.counted(LEASES);
    double waits = sum(others, WAITS);
    double gets = sum(others, GETS);
    List<CompletableFuture<String>> loads;

    cluster.s3().signal("STOP"); // the holder's downloads stay in flight
    try {
      Shell.bash(holder.root(), "dd if=orphaned of=/dev/null bs=4M >/dev/null 2>&1 &");
      Await.until("leases", AWAIT_MAX, () -> holder.counted(LEASES) > leases);
      loads = others.stream().map(mount -> load(mount, "orphaned")).toList();
      Await.until("waits", AWAIT_MAX, () -> sum(others, WAITS) > waits);
      holder.kill();
    } finally {
      cluster.s3().signal("CONT");
    }

    loads.forEach(load -> assertThat(load.join()).isEqualTo(checksum));
    assertThat(sum(others, TIMEOUTS)).isZero();
    assertThat(sum(others, GETS) - gets).as("one host takes over").isLessThan(2.0 * blocks);
  }
}
