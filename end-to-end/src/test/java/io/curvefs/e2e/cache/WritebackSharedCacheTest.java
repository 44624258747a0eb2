package io.curvefs.e2e.cache;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * An ordinary user reads write-back files on other hosts. Each test starts with the object store
 * suspended, so no upload completes before {@link #resumeUploads}.
 */
@Timeout(300)
@Tag("extended")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class WritebackSharedCacheTest {
  private static final Duration LONG = Duration.ofSeconds(90);
  private static final String FILE_SYSTEM = "weights";
  private static final int UID = 61001;
  private static final int MIB = 1 << 20;
  private static final int BLOCK = 4 * MIB;
  private static final int LENGTH = 2 * BLOCK + 1_234_567;

  /** The blocks that a mount with the smallest memory budget uploads at a time. */
  private static final int BLOCKS_IN_FLIGHT = 6;

  /** The content of a file follows from its name. */
  private static final String PROGRAM =
      """
      import mmap, os, random
      def content(path, length): return random.Random(os.path.basename(path)).randbytes(length)
      def write(path, length):
          file = open(path, 'wb')
          file.write(content(path, length))
          return file
      def save(path, length): write(path, length).close()
      def read(path, length):
          with open(path, 'rb') as file: return file.read() == content(path, length)
      def mapped(path, length):
          with open(path, 'rb') as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
              return pages[:] == content(path, length)
      def change(path, mode):
          with open(path, mode) as file: file.write(b'new')
      """;

  private static Cluster cluster;
  private static Memcached memcached;
  private static Mount writer;

  /** A writer with {@code memcached_populate=all}, and without leases. */
  private static Mount populating;

  private static Mount reader;
  private static Mount third;
  private static Mount uncached;
  private static int tests;

  private final String directory = "run/" + ++tests;
  private final Python user = newProcess();

  @BeforeAll
  static void start(@TempDir Path homes) throws Exception {
    cluster = new Cluster(1);
    memcached = Memcached.start("-m", "512");
    cluster.cacheCluster("add", "shared", memcached.address()).ok();
    cluster.createFileSystem(FILE_SYSTEM, Cluster.NO_SMALL_WRITES, "--cache-cluster", "shared");
    writer = unmounted("allow_writeback");
    populating = unmounted("allow_writeback,memcached_populate=all,noleases");
    reader = unmounted("rw");
    third = unmounted("rw");
    uncached = unmounted("nomemcached");
    Mount.mountAll(writer, populating, reader, third, uncached);
    for (Mount mount : List.of(writer, populating, reader, third)) {
      Await.until("memcached", LONG, () -> mount.counted("curvefs.memcached.usable.bytes") > 0);
    }
    Shell.run("chmod", "711", homes, cluster.directory()).ok();
    Shell.run("chmod", "777", writer.root()).ok();
    try (OrdinaryUser owner = new OrdinaryUser(UID, UID, homes.resolve("w"), cluster, writer)) {
      owner.sh("mkdir " + writer.path("run")).ok();
      owner.run(List.of("curvefs", "writeback", "enable", writer.path("run").toString())).ok();
    }
  }

  private static Mount unmounted(String options) {
    return cluster.unmounted(FILE_SYSTEM, "cache_size=0,memory_budget=128M", options);
  }

  @AfterAll
  static void stop() {
    memcached.close();
    cluster.close();
  }

  @BeforeEach
  void suspendUploads() {
    user.run("os.mkdir('%s')".formatted(writer.path(directory)));
    cluster.s3().signal("STOP");
  }

  @AfterEach
  void finishUploads() {
    resumeUploads();
    user.close();
  }

  /** Returns once all data is committed. */
  private static void resumeUploads() {
    cluster.s3().signal("CONT");
    Await.until("the uploads", LONG, () -> pending(writer) + pending(populating) == 0);
  }

  private static Python newProcess() {
    String path = "PATH=/usr/bin:/bin"; // root's own Python may be private
    return new Python(
        List.of("env", path, "setpriv", "--reuid=" + UID, "--regid=" + UID, "--clear-groups"),
        PROGRAM);
  }

  private Path path(Mount mount, String name) {
    return mount.path(directory).resolve(name);
  }

  private String call(String function, Mount mount, String name, int length) {
    return "%s('%s', %d)".formatted(function, path(mount, name), length);
  }

  private void assertReads(String function, Mount mount, String name, int length) {
    assertThat(user.ask(call(function, mount, name, length))).as(name).isEqualTo("True");
  }

  private static double pending(Mount mount) {
    return mount.counted("curvefs.writeback.bytes");
  }

  private static double stored(Mount mount) {
    return mount.counted("curvefs.cache.bytes.stored{tier=memcached}");
  }

  private static double polls(Mount mount) {
    return mount.counted("curvefs.meta.requests{operation=AWAIT_UPLOADS}");
  }

  /** Starts a read, and returns when one of its long polls has expired. */
  private void beginWaitingRead(Mount mount, String name, int length) {
    double before = polls(mount);
    user.begin(call("read", mount, name, length));
    Await.until("the reader's third poll", LONG, () -> polls(mount) >= before + 3);
    assertThat(user.hasAnswered()).isFalse();
  }

  @Test
  void closed_and_fsynced_files_are_read_and_mapped_before_their_upload() {
    double gets = reader.distinctGets();
    for (String function : List.of("read", "mapped")) {
      user.run(call("save", writer, "closed-" + function, LENGTH));
      assertReads(function, reader, "closed-" + function, LENGTH);

      user.run(function + "_file = " + call("write", writer, "synced-" + function, LENGTH));
      user.run("%1$s_file.flush(); os.fsync(%1$s_file)".formatted(function));
      assertReads(function, reader, "synced-" + function, LENGTH);
    }

    assertThat(pending(writer)).isEqualTo(4 * LENGTH);
    assertThat(reader.distinctGets()).isEqualTo(gets);
  }

  @Test
  void a_checkpoint_that_nobody_reads_stores_nothing() {
    memcached.flush();
    long received = memcached.counted("bytes_read");
    double before = stored(writer);

    user.run(call("save", writer, "checkpoint", LENGTH));
    assertThat(path(reader, "checkpoint")).hasSize(LENGTH);
    resumeUploads();

    assertThat(stored(writer)).isEqualTo(before);
    assertThat(memcached.counted("bytes_read") - received).isLessThan(MIB);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void each_block_is_stored_once_and_serves_readers_after_the_upload(boolean populatesAll) {
    Mount source = populatesAll ? populating : writer;
    int length = (BLOCKS_IN_FLIGHT + 3) * BLOCK;
    double gets = reader.distinctGets() + third.distinctGets();
    long received = memcached.counted("bytes_read");
    double before = stored(source);
    user.run(call("save", source, "weights", length));
    if (populatesAll) {
      Await.until(
          "the uploads in flight to store their blocks",
          LONG,
          () -> stored(source) - before >= BLOCKS_IN_FLIGHT * BLOCK);
    }

    assertReads("read", reader, "weights", length);
    resumeUploads();
    assertReads("read", third, "weights", length);

    assertThat(reader.distinctGets() + third.distinctGets()).isEqualTo(gets);
    assertThat(memcached.counted("bytes_read") - received)
        .isBetween((long) length, (long) length + MIB);
  }

  @Test
  void flushing_memcached_during_a_read_only_delays_it() {
    double gets = reader.distinctGets();
    user.run(call("save", writer, "weights", LENGTH));
    user.run("file = open('%s', 'rb'); start = file.read(1)".formatted(path(reader, "weights")));
    double before = stored(writer);

    memcached.flush();
    reader.dropCaches();

    assertThat(user.ask("start + file.read() == " + call("content", reader, "weights", LENGTH)))
        .isEqualTo("True");
    assertThat(stored(writer) - before).isGreaterThanOrEqualTo(LENGTH);
    assertThat(reader.distinctGets()).isEqualTo(gets);
  }

  @Test
  void writers_snapshots_clones_and_writeback_wait_need_the_upload_of_a_cached_file()
      throws Exception {
    user.run("os.mkdir('%s')".formatted(path(writer, "step")));
    for (String name : List.of("step/weights", "appended", "overwritten")) {
      user.run(call("save", writer, name, MIB));
      assertReads("read", reader, name, MIB);
    }
    Path step = path(reader, "step");

    try (Python appender = newProcess();
        Python overwriter = newProcess()) {
      appender.begin("change('%s', 'ab')".formatted(path(reader, "appended")));
      overwriter.begin("change('%s', 'r+b')".formatted(path(reader, "overwritten")));
      Future<Shell.Result> snapshot = begin("snapshot", "create", step, "v1");
      Future<Shell.Result> clone = begin("clone", step, path(reader, "clone"));
      Await.until(
          "both writers to wait",
          LONG,
          () -> reader.counted("curvefs.writeback.readers.waiting") >= 2);
      assertThat(curvefs("writeback", "wait", step, "--timeout", "1").exit()).isEqualTo(4);
      assertThat(List.of(snapshot, clone)).noneMatch(Future::isDone);
      assertThat(List.of(appender, overwriter)).noneMatch(Python::hasAnswered);

      resumeUploads();
      snapshot.get().ok();
      clone.get().ok();
      assertThat(List.of(appender.answer(), overwriter.answer())).containsOnly("ok");
    }
    assertReads("read", uncached, "step.snapshots/v1/weights", MIB);
    assertReads("read", uncached, "clone/weights", MIB);
    assertContent("appended", "old + b'new'");
    assertContent("overwritten", "b'new' + old[3:]");
  }

  private void assertContent(String name, String expected) {
    user.run("old = " + call("content", uncached, name, MIB));
    assertThat(user.ask("open('%s', 'rb').read() == %s".formatted(path(uncached, name), expected)))
        .isEqualTo("True");
  }

  private static Future<Shell.Result> begin(Object... command) {
    FutureTask<Shell.Result> task = new FutureTask<>(() -> curvefs(command));
    new Thread(task).start();
    return task;
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void an_awaited_file_overtakes_the_backlog_without_a_shared_cache(boolean hasLeases) {
    Mount source = hasLeases ? writer : populating;
    List<Path> older = cluster.objects(FILE_SYSTEM);
    user.run(call("save", source, "checkpoint", 4 * BLOCKS_IN_FLIGHT * BLOCK));
    user.run(call("save", source, "weights", MIB));
    beginWaitingRead(uncached, "weights", MIB);

    resumeUploads();

    assertThat(user.answer()).isEqualTo("True");
    List<Path> uploaded = new ArrayList<>(cluster.objects(FILE_SYSTEM));
    uploaded.removeAll(older);
    List<Boolean> isWeights =
        uploaded.stream()
            .map(Path::toFile)
            .filter(object -> object.length() >= MIB) // not a backup
            .sorted(Comparator.comparing(File::lastModified))
            .map(object -> object.length() < BLOCK)
            .toList();
    assertThat(isWeights).hasSize(4 * BLOCKS_IN_FLIGHT + 1);
    assertThat(isWeights.indexOf(true)).isBetween(0, 3 * BLOCKS_IN_FLIGHT - 1);
  }

  @Test
  @Order(Integer.MAX_VALUE)
  void a_reader_waits_for_the_upload_while_memcached_is_dead() {
    memcached.kill();
    user.run(call("save", writer, "weights", LENGTH));
    beginWaitingRead(reader, "weights", LENGTH);

    resumeUploads();

    assertThat(user.answer()).isEqualTo("True");
  }
}
