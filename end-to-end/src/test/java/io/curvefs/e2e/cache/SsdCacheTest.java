package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Warmup;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A shared cache on three memcached servers with extstore, used by four mounts. */
@Tag("extended")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class SsdCacheTest {
  private static final long SEED = 41;
  private static final int SERVERS = 3;
  private static final int MEMORY_MIB = 16;
  private static final int SSD_MIB = 512;

  /** One block of four parts each. */
  private static final int FILE_MIB = 2;

  private static final int PARTS_PER_FILE = 4;
  private static final int FILES = 8 * SERVERS * MEMORY_MIB / FILE_MIB;

  @TempDir static Path ssd;
  private static final List<Memcached> servers = new ArrayList<>();
  private static final List<Mount> warmers = new ArrayList<>();
  private static final byte[] noise = new byte[FILE_MIB << 20];
  private static Cluster cluster;
  private static String fileSystem;
  private static Mount reader;

  @BeforeAll
  static void start() {
    new Random(SEED).nextBytes(noise);
    for (int i = 0; i < SERVERS; i++) {
      String extstore =
          "ext_page_size=16,ext_path=%s:%dM,ext_item_age=0,ext_max_sleep=10000,ext_wbuf_size=16"
              .formatted(ssd.resolve("extstore" + i), SSD_MIB);
      servers.add(Memcached.start("-m", Integer.toString(MEMORY_MIB), "-o", extstore));
    }
    cluster = SharedCluster.get();
    fileSystem = SharedCluster.newFileSystem();
    String addresses = String.join(",", servers.stream().map(Memcached::address).toList());
    cluster.cacheCluster("add", "ssd", addresses).ok();
    cluster.cacheCluster("bind", "ssd", "--fs", fileSystem).ok();
    warmers.add(mount("cache_size=0"));
    warmers.add(mount("cache_size=0,memcached_populate=all"));
    warmers.add(mount("cache_size=0"));
    reader = mount("cache_size=0");
  }

  private static Mount mount(String options) {
    Mount mount = cluster.mount(fileSystem, options);
    Await.until(
        "all servers in service",
        Duration.ofSeconds(60),
        () -> mount.counted("curvefs.memcached.ssd.bytes.max") == SERVERS * ((long) SSD_MIB << 20));
    return mount;
  }

  @AfterAll
  static void stop() {
    servers.forEach(Memcached::close);
    warmers.forEach(Mount::unmount);
    reader.unmount();
    cluster.cacheCluster("unbind", "--fs", fileSystem).ok();
    cluster.cacheCluster("remove", "ssd").ok();
  }

  private static byte[] content(int file) {
    return ByteBuffer.wrap(noise.clone()).putInt(file).array();
  }

  /** Reads and compares files; returns the GETs that it cost. */
  private static double read(List<Integer> files) throws IOException {
    double before = reader.distinctGets();
    for (int file : files) {
      byte[] read = Files.readAllBytes(reader.path("set/" + file));
      assertThat(Arrays.mismatch(read, content(file))).as("file %d", file).isEqualTo(-1);
    }
    return reader.distinctGets() - before;
  }

  @Test
  @Order(1)
  void a_checkpoint_written_at_full_speed_is_read_on_the_next_host_without_a_get() {
    Mount writer = warmers.get(1);
    // The second file has a block that does not start at a page boundary.
    String sums = "cksum checkpoint unaligned";
    Shell.bash(
        writer.root(),
        "dd if=/dev/urandom of=unaligned bs=1000 seek=1 count=700 status=none;"
            + " dd if=/dev/zero of=checkpoint bs=4M count=40 status=none");
    double before = reader.distinctGets();

    String read = Shell.bash(reader.root(), sums);

    assertThat(reader.distinctGets() - before).isZero();
    assertThat(writer.counted("curvefs.cache.drops{tier=memcached}")).isZero();
    assertThat(read).isEqualTo(Shell.bash(writer.root(), sums));
  }

  @Test
  @Order(2) // it kills a server
  @Tag("long")
  void a_dataset_of_eight_times_the_memory_is_warmed_in_shares_and_survives_a_dead_server()
      throws IOException {
    assertThat(cluster.cacheCluster("list").ok().out())
        .contains("of 528.0 MiB (16.0 MiB memory, 512.0 MiB SSD)");
    Path set = Files.createDirectory(warmers.get(0).path("set"));
    for (int file = 0; file < FILES; file++) {
      Files.write(set.resolve(Integer.toString(file)), content(file));
    }
    Memcached victim = servers.get(0);
    long itemsBefore = victim.parts();

    Concurrently.forEach(List.of(0, 1, 2), SsdCacheTest::warmShare);

    List<Integer> order = new ArrayList<>(IntStream.range(0, FILES).boxed().toList());
    Collections.shuffle(order, new Random(SEED));
    assertThat(read(order)).as("GETs of the first epoch").isZero();
    assertThat(servers).allMatch(server -> server.counted("get_extstore") > 0);

    long share = (victim.parts() - itemsBefore) / PARTS_PER_FILE;
    reader.dropCaches();
    Collections.shuffle(order, new Random(SEED + 1));
    long hitsBefore = victim.counted("get_hits");
    assertThat(read(order.subList(0, FILES / 2))).isZero();
    long served = (victim.counted("get_hits") - hitsBefore) / PARTS_PER_FILE;
    double bytesBefore = reader.counted("curvefs.s3.bytes.received") - reader.reissuedBytesMax();
    victim.kill();
    assertThat(read(order.subList(FILES / 2, FILES))).isPositive();
    assertThat(
            reader.counted("curvefs.s3.bytes.received") - reader.reissuedBytesMax() - bytesBefore)
        .as("the dead server held %d files and had served %d", share, served)
        .isLessThanOrEqualTo((double) (share - served) * noise.length);
  }

  private static void warmShare(int host) {
    String share = (host + 1) + "/" + warmers.size();
    Warmup.run("add", warmers.get(host).path("set"), "--distribute", share).ok();
  }
}
