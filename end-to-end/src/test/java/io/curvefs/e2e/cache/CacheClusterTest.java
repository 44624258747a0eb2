package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.client.cachepolicy.CachePolicySimulation;
import io.curvefs.client.cachepolicy.EpochOrder;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.testing.TestSeed;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.RandomAccessFile;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.LongStream;
import org.assertj.core.data.Percentage;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** memcached clusters from registration to use: real servers, real mounts. */
@Timeout(300)
@Tag("extended")
class CacheClusterTest {
  private static final String HITS = "curvefs.cache.hits{tier=memcached}";
  private static final String DISK_STORED = "curvefs.cache.bytes.stored{tier=disk}";
  private static final String MISSES = "curvefs.cache.misses{tier=memcached}";

  /** Longer than any mount needs to hear of a change, or a server to be tried again. */
  private static final Duration FOLLOW_MAX = Duration.ofSeconds(60);

  /** Another one each day. */
  private static final long SEED = TestSeed.get();

  private static final int FILES = 20;
  private static final int LARGE = (5 << 20) + 12_345;

  private static Cluster cluster;
  private static String fileSystem;

  /** Stores what it writes in memcached too. */
  private static Mount writer;

  /** Has no disk cache. */
  private static Mount reader;

  /** Uses no memcached. */
  private static Mount without;

  private final Map<String, byte[]> contents = new LinkedHashMap<>();
  private final List<Memcached> servers = new ArrayList<>();

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    fileSystem = SharedCluster.newFileSystem();
    writer = cluster.unmounted(fileSystem, "memcached_populate=all");
    reader = cluster.unmounted(fileSystem, "cache_size=0");
    without = cluster.unmounted(fileSystem, "nomemcached");
    Mount.mountAll(writer, reader, without);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(writer, reader, without);
  }

  @AfterEach
  void forgetEverything() {
    cluster.cacheCluster("unbind", "--fs", fileSystem).ok();
    cluster.cacheCluster("remove", "shared").ok();
    servers.forEach(Memcached::close);
  }

  private Memcached memcached() {
    Memcached server = Memcached.start("-m", "64");
    servers.add(server);
    return server;
  }

  private void register(Memcached... members) {
    cluster.cacheCluster("add", "shared", addresses(members)).ok();
    cluster.cacheCluster("bind", "shared", "--fs", fileSystem).ok();
    awaitInService(reader, members.length);
    awaitInService(writer, members.length);
  }

  /** A mount logs its servers before it connects to them. Each of these has 64 MiB. */
  private static void awaitInService(Mount mount, int servers) {
    Await.until(
        servers + " servers in service",
        FOLLOW_MAX,
        () -> mount.counted("curvefs.memcached.memory.bytes.max") == servers * (64L << 20));
  }

  /**
   * Does something and waits until mounts have heard of it.
   *
   * @param news what each of them will write to its log
   */
  private static void after(Runnable change, Map<Mount, String> news) {
    Map<Mount, Integer> before = new HashMap<>();
    news.keySet().forEach(mount -> before.put(mount, mount.log().length()));
    change.run();
    news.forEach(
        (mount, line) ->
            Await.until(
                line, FOLLOW_MAX, () -> mount.log().substring(before.get(mount)).contains(line)));
  }

  private static String addresses(Memcached... members) {
    return String.join(",", List.of(members).stream().map(Memcached::address).toList());
  }

  /** Files of 4 to 200 KiB and one of several blocks, in a directory of their own. */
  private void write(Mount mount) throws IOException {
    Random random = new Random(SEED);
    String directory = Files.createTempDirectory(mount.root(), "set").getFileName() + "/";
    for (int i = 0; i < FILES; i++) {
      write(mount, directory + "small-" + i, (4 << 10) + random.nextInt(196 << 10), random);
    }
    write(mount, directory + "large", LARGE, random);
    mount.awaitUploads();
  }

  private void write(Mount mount, String name, int bytes, Random random) throws IOException {
    byte[] content = new byte[bytes];
    random.nextBytes(content);
    Files.write(mount.path(name), content);
    contents.put(name, content);
  }

  /**
   * Reads every file in random order and compares it.
   *
   * @return the GETs it cost
   */
  private double epoch(Mount mount) throws IOException {
    double before = mount.distinctGets();
    List<String> names = new ArrayList<>(contents.keySet());
    Collections.shuffle(names, new Random(SEED));
    for (String name : names) {
      assertThat(Files.readAllBytes(mount.path(name)))
          .as("%s, seed %d", name, SEED)
          .isEqualTo(contents.get(name));
    }
    return mount.distinctGets() - before;
  }

  private double coldEpoch(Mount mount) throws IOException {
    mount.dropCaches();
    return epoch(mount);
  }

  /** Waits until all blocks are in memcached: what is loaded goes there in the background. */
  private void awaitFilled(Mount mount) {
    Await.until("an epoch without GETs", FOLLOW_MAX, () -> coldEpoch(mount) == 0);
  }

  @Test
  void a_running_mount_follows_what_is_bound_replaced_and_unbound() throws IOException {
    Memcached first = memcached();
    Memcached latest = memcached();
    write(without);
    assertThat(coldEpoch(reader)).isGreaterThan(FILES);
    assertThat(first.counted("cmd_get")).isZero();

    double before = reader.counted(HITS);
    register(first);
    awaitFilled(reader);
    assertThat(reader.counted(HITS) - before).isGreaterThanOrEqualTo(FILES);
    assertThat(first.counted("cmd_set")).isGreaterThanOrEqualTo(FILES);
    assertThat(cluster.cacheCluster("list").ok().out())
        .contains("used by " + fileSystem, first.address(), "of 64.0 MiB");
    assertThat(latest.counted("cmd_set")).isZero();

    cluster.cacheCluster("add", "shared", latest.address(), "--replace").ok();
    awaitFilled(reader);
    long askedFirst = first.counted("cmd_get");
    long hits = latest.counted("get_hits");
    assertThat(coldEpoch(reader)).isZero();
    assertThat(first.counted("cmd_get")).isEqualTo(askedFirst);
    assertThat(latest.counted("get_hits")).isGreaterThanOrEqualTo(hits + FILES);

    cluster.cacheCluster("unbind", "--fs", fileSystem).ok();

    long asked = latest.counted("cmd_get");
    double allHits = reader.counted(HITS);
    assertThat(coldEpoch(reader)).isGreaterThan(FILES);
    assertThat(latest.counted("cmd_get")).isEqualTo(asked);
    assertThat(reader.counted(HITS)).isEqualTo(allHits);
  }

  @Test
  void mounts_of_a_closed_cluster_encrypt_all_that_they_store() throws IOException {
    Memcached server = memcached();
    register(server);
    write(without);
    awaitFilled(reader);

    List<String> keys = new ArrayList<>();
    Await.until("a list of the values", FOLLOW_MAX, () -> keys.addAll(keys(server)));
    assertThat(keys).allMatch(key -> key.startsWith("key=cfs3"));
  }

  /** None while the server is busy with its own look at them. */
  private static List<String> keys(Memcached server) throws IOException {
    HostPort address = HostPort.parse(server.address());
    try (Socket socket = new Socket(address.host(), address.port())) {
      socket
          .getOutputStream()
          .write("lru_crawler metadump all\r\n".getBytes(StandardCharsets.US_ASCII));
      return new BufferedReader(
              new InputStreamReader(socket.getInputStream(), StandardCharsets.US_ASCII))
          .lines()
          .takeWhile(line -> line.startsWith("key="))
          .filter(line -> !line.startsWith("key=cfs%3A")) // admission records
          .toList();
    }
  }

  @Test
  void what_one_host_writes_another_reads_without_a_single_get_if_that_is_chosen()
      throws IOException {
    Memcached server = memcached();
    register(server);
    write(writer);
    assertThat(epoch(reader)).isZero();
  }

  @Test
  @Tag("long")
  void what_two_hosts_overwrite_both_read_as_it_is_now() throws IOException {
    register(memcached());
    List<Mount> hosts = List.of(writer, reader);
    write(writer);
    List<String> names = List.copyOf(contents.keySet());
    Random random = new Random(SEED);
    for (int change = 0; change < 40; change++) {
      Mount changing = hosts.get(random.nextInt(2));
      String name = names.get(random.nextInt(names.size()));
      if (random.nextBoolean()) {
        write(changing, name, 1 + random.nextInt(300 << 10), random);
      } else {
        overwritePart(changing, name, random);
      }
      for (Mount host : hosts) {
        assertThat(Files.readAllBytes(host.path(name)))
            .as("%s after change %d, seed %d", name, change, SEED)
            .isEqualTo(contents.get(name));
      }
    }
    for (Mount host : hosts) {
      double before = host.counted(HITS);
      coldEpoch(host);
      assertThat(host.counted(HITS)).isGreaterThan(before);
    }
  }

  private void overwritePart(Mount writer, String name, Random random) throws IOException {
    byte[] content = contents.get(name).clone();
    int offset = random.nextInt(content.length);
    byte[] part = new byte[1 + random.nextInt(content.length - offset)];
    random.nextBytes(part);
    System.arraycopy(part, 0, content, offset, part.length);
    try (RandomAccessFile file = new RandomAccessFile(writer.path(name).toFile(), "rw")) {
      file.seek(offset);
      file.write(part);
    }
    contents.put(name, content);
  }

  @Test
  void a_second_host_reads_everything_without_a_single_get() throws IOException {
    register(memcached(), memcached());
    write(without);
    awaitFilled(writer);

    double before = reader.counted(HITS);
    assertThat(epoch(reader)).isZero();
    assertThat(reader.counted(HITS) - before).isGreaterThanOrEqualTo(FILES);
    for (Memcached server : servers) {
      assertThat(server.counted("get_hits")).as("share of %s", server.address()).isPositive();
    }

    assertThat(coldEpoch(without)).isGreaterThan(FILES);
    assertThat(without.counted(HITS) + without.counted(MISSES)).isZero();
  }

  @Test
  void a_server_that_hangs_or_dies_fails_no_read_and_is_used_again_when_it_is_back()
      throws IOException {
    Memcached server = memcached();
    register(server);
    write(without);
    awaitFilled(reader);
    Map<Mount, String> again =
        Map.of(reader, "memcached server " + server.address() + " is back in service");

    server.suspend();
    assertThat(coldEpoch(reader)).isGreaterThan(FILES);
    assertThat(cluster.cacheCluster("list").ok().out()).contains("does not respond: no response");
    after(server::resume, again);
    awaitFilled(reader);

    server.kill();
    assertThat(coldEpoch(reader)).isGreaterThan(FILES);
    after(server::restart, again);
    awaitFilled(reader);
    assertThat(server.counted("get_hits")).isGreaterThanOrEqualTo(FILES);
  }

  @Test
  @Tag("long")
  void adding_and_removing_a_server_moves_only_its_share_which_follows_its_size()
      throws IOException {
    Memcached first = memcached();
    Memcached second = memcached();
    Memcached large = Memcached.start("-m", "128");
    servers.add(large);
    int files = 200;
    Random random = new Random(SEED);
    String directory = Files.createTempDirectory(without.root(), "set").getFileName() + "/";
    for (int i = 0; i < files; i++) {
      write(without, directory + i, 4096, random);
    }
    register(first, second);
    awaitFilled(reader);
    long stored = first.parts() + second.parts();

    after(
        () ->
            assertThat(cluster.cacheCluster("add-server", "shared", large.address()).ok().out())
                .contains("3 servers", "about 50% of the blocks move", "weight 200 (50%)"),
        Map.of(reader, large.address() + "=200"));
    Await.until("blocks on the new server", FOLLOW_MAX, () -> coldEpoch(reader) > 0);
    awaitFilled(reader);
    long taken = large.parts();
    assertThat(taken).isBetween(files * 3L / 10, files * 7L / 10);
    assertThat(first.parts() + second.parts()).as("stored again on the others").isEqualTo(stored);
    assertThat(cluster.cacheCluster("list", "--json").ok().out())
        .containsPattern("\"weight\" ?: ?200");

    // The others still have the blocks that return to them.
    cluster.cacheCluster("remove-server", "shared", large.address()).ok();
    awaitInService(reader, 2);
    assertThat(coldEpoch(reader))
        .as("only a read in flight at the switch misses")
        .isLessThanOrEqualTo(1);
    assertThat(cluster.cacheCluster("remove-server", "shared", large.address()).oneLineError())
        .contains("is not a server of");
    assertThat(
            cluster
                .cacheCluster("remove-server", "shared", addresses(first, second))
                .oneLineError())
        .contains("would have no servers");
  }

  @Test
  void an_epoch_of_small_samples_moves_the_bytes_that_the_simulation_predicts() throws IOException {
    int fileBytes = 16 << 20;
    int sampleBytes = 8 << 10;
    int samples = fileBytes / sampleBytes;
    long[] offsets =
        LongStream.range(0, samples)
            .map(at -> EpochOrder.SHUFFLED.sampleAt(at, samples, 0) * sampleBytes)
            .toArray();
    String options = "cache_duplicates,memory_cache=64M";
    SimulatedTraffic predicted =
        CachePolicySimulation.predict(options, fileBytes, offsets, sampleBytes);
    Memcached server = memcached();
    register(server);
    Files.write(writer.path("tokens"), new byte[fileBytes]);
    Warmup.run("add", writer.path("tokens"), "--storage", "memcached").ok();
    Mount mount = cluster.mount(fileSystem, options);
    try (FileChannel file = FileChannel.open(mount.path("tokens"), LocalFiles.DIRECT)) {
      awaitInService(mount, 1);
      long before = server.counted("bytes_written");
      // With a heap buffer, JDK 17 caches an aligned one that a later read fails to free.
      ByteBuffer sample = ByteBuffer.allocateDirect(2 * sampleBytes).alignedSlice(sampleBytes);
      for (long offset : offsets) {
        assertThat(file.read(sample.clear().limit(sampleBytes), offset)).isEqualTo(sampleBytes);
      }
      long moved = server.counted("bytes_written") - before;

      System.out.printf("moved %d bytes, predicted %d%n", moved, predicted.memcachedBytes);
      assertThat(moved).isCloseTo(predicted.memcachedBytes, Percentage.withPercentage(5));
      assertThat((long) mount.distinctGets()).isEqualTo(predicted.storeRequests);
    } finally {
      mount.unmount();
    }
  }

  @Test
  @Tag("long")
  void the_disk_cache_keeps_no_copy_of_what_a_server_on_this_host_holds_unless_asked()
      throws IOException {
    register(memcached());
    Mount plain = cluster.mount(fileSystem, "memcached_populate=all");
    Mount asked = cluster.mount(fileSystem, "cache_duplicates");
    try {
      awaitInService(plain, 1);
      write(plain);
      awaitFilled(plain);
      epoch(asked);
      Await.until("copies on disk", FOLLOW_MAX, () -> asked.counted(DISK_STORED) >= LARGE);
      assertThat(plain.counted(DISK_STORED)).isZero();

      String large =
          contents.keySet().stream().filter(name -> name.endsWith("large")).findAny().orElseThrow();
      Warmup.run("add", plain.path(large), "--pin").ok();
      assertThat(plain.counted(DISK_STORED)).isGreaterThanOrEqualTo(LARGE);
    } finally {
      plain.unmount();
      asked.unmount();
    }
  }
}
