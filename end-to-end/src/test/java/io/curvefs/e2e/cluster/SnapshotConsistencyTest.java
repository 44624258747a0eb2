package io.curvefs.e2e.cluster;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.tree.TaskGroup;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Takes snapshots while two mounts change the tree and metaservers are killed. */
@Timeout(900)
@Tag("extended")
class SnapshotConsistencyTest {
  private static final Duration SOON = Duration.ofMinutes(2);
  private static final int DIRECTORIES = 6;
  private static final String FILE_SYSTEM = "versions";

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final Map<String, Map<String, String>> snapshots = new LinkedHashMap<>();
  private final AtomicInteger counted = new AtomicInteger();
  private final AtomicInteger moved = new AtomicInteger();
  private volatile boolean stopped;
  private Cluster cluster;
  private Mount writer;
  private Mount mover;

  @BeforeEach
  void start() {
    cluster = new Cluster(3);
    cluster.balance("pause").ok();
    cluster.createFileSystem(Storage.BUCKET, FILE_SYSTEM);
    writer = cluster.unmounted(FILE_SYSTEM);
    mover = cluster.unmounted(FILE_SYSTEM);
    Mount.mountAll(writer, mover);
  }

  @AfterEach
  void stop() {
    stopped = true;
    threads.shutdown();
    cluster.close();
  }

  @Test
  @Tag("long")
  void every_snapshot_shows_a_state_that_existed() throws Exception {
    snapshotDuringChanges(1);
    deleteEachSide();
  }

  @Test
  @Tag("long")
  void snapshots_stay_consistent_through_many_leader_kills() throws Exception {
    snapshotDuringChanges(9);
    deleteEachSide();
  }

  private void snapshotDuringChanges(int kills) throws Exception {
    Shell.bash(
        mover.root(), "mkdir -p tree/{0..5} tree/3/box; touch tree/3/box/f; printf 0 > tree/2/m0");
    Await.until(
        "directories in different Raft groups",
        SOON,
        () -> {
          Shell.bash(mover.root(), "rmdir tree/1; mkdir tree/1"); // placement is random
          return raftGroup("/tree/0") != raftGroup("/tree/1");
        });
    writeCounters();
    List<Future<?>> workers = List.of(repeat(this::writeCounters), repeat(this::moveFiles));
    SplittableRandom random = new SplittableRandom(TestSeed.get());
    int victim = 1 + random.nextInt(3);
    for (int kill = 0; kill < kills; kill++) {
      if (kill > 0) {
        cluster.startMetaserver(victim);
        victim = 1 + victim % 3;
      }
      Await.until("all replicas", SOON, () -> cluster.run(List.of("cluster")).exit() == 0);
      snapshot();
      Future<?> running =
          threads.submit(
              () -> {
                snapshot();
                return null;
              });
      // Kills while the tree is being built, unless that is too brief to observe.
      while (!running.isDone() && !isBuilding()) {
        Thread.sleep(1 + random.nextInt(5));
      }
      cluster.metaserver(victim).kill();
      running.get();
      snapshot();
    }
    stopped = true;
    for (Future<?> worker : workers) {
      worker.get();
    }
    assertThat(Set.copyOf(snapshots.values())).hasSizeGreaterThan(kills);
  }

  private int raftGroup(String path) {
    return json("info", FILE_SYSTEM, path).required("raft_group").asInt();
  }

  private boolean isBuilding() {
    return Stream.of(mover.path("tree.snapshots").toFile().list())
        .anyMatch(name -> name.startsWith("."));
  }

  private Future<?> repeat(TaskGroup.Task round) {
    return threads.submit(
        () -> {
          while (!stopped) {
            round.run();
          }
          return null;
        });
  }

  /** Overwrites the counters in order. The first is too large for an inline block. */
  private void writeCounters() throws IOException {
    String value = "%08d".formatted(counted.get() + 1);
    for (int i = 0; i < DIRECTORIES; i++) {
      try (FileChannel file =
          FileChannel.open(
              writer.path("tree/" + i + "/counter"),
              StandardOpenOption.CREATE,
              StandardOpenOption.WRITE)) {
        file.write(UTF_8.encode(value + " ".repeat(i == 0 ? 70_000 : 0)));
      }
    }
    counted.incrementAndGet();
  }

  private void moveFiles() throws IOException {
    int round = moved.get() + 1;
    Path tree = mover.path("tree");
    Files.writeString(tree.resolve("0/m" + round), "" + round);
    Files.move(tree.resolve("0/m" + round), tree.resolve("1/m" + round));
    Files.move(tree.resolve("1/m" + round), tree.resolve("2/m" + round));
    Files.delete(tree.resolve("2/m" + (round - 1)));
    Files.move(tree.resolve(box(round - 1)), tree.resolve(box(round)));
    moved.incrementAndGet();
  }

  private static String box(int round) {
    return (3 + round % 2) + "/box";
  }

  /** Returns the state before each step of a round of {@link #moveFiles}. */
  private static Stream<Map<String, String>> statesOf(int round) {
    Map.Entry<String, String> box = Map.entry(box(round - 1) + "/f", "");
    Map.Entry<String, String> old = Map.entry("2/m" + (round - 1), "" + (round - 1));
    return Stream.of(
        Map.ofEntries(box, old),
        Map.ofEntries(box, old, Map.entry("0/m" + round, "")),
        Map.ofEntries(box, old, Map.entry("0/m" + round, "" + round)),
        Map.ofEntries(box, old, Map.entry("1/m" + round, "" + round)),
        Map.ofEntries(box, old, Map.entry("2/m" + round, "" + round)),
        Map.ofEntries(box, Map.entry("2/m" + round, "" + round)));
  }

  /** Takes a snapshot, and checks that the tree had its state during the command. */
  private void snapshot() throws IOException {
    int countedBefore = counted.get();
    int movedBefore = moved.get();
    String name = "v" + snapshots.size();
    System.out.println(
        curvefs("snapshot", "create", mover.path("tree"), name, "--json").ok().out());
    Map<String, String> files = read("tree.snapshots/" + name);
    snapshots.put(name, Map.copyOf(files));

    List<Integer> counters = new ArrayList<>();
    for (int i = 0; i < DIRECTORIES; i++) {
      counters.add(Integer.valueOf(files.remove(i + "/counter")));
    }
    assertThat(counters)
        .isSortedAccordingTo(Comparator.reverseOrder())
        .allMatch(value -> value >= countedBefore && value >= counters.get(0) - 1);
    assertThat(
            IntStream.rangeClosed(movedBefore + 1, moved.get() + 2)
                .boxed()
                .flatMap(SnapshotConsistencyTest::statesOf))
        .contains(files);
  }

  private Map<String, String> read(String directory) throws IOException {
    Path top = mover.path(directory);
    Map<String, String> files = new TreeMap<>();
    try (Stream<Path> paths = Files.walk(top)) {
      for (Path path : paths.filter(Files::isRegularFile).toList()) {
        files.put(top.relativize(path).toString(), Files.readString(path).strip());
      }
    }
    return files;
  }

  private void deleteEachSide() throws IOException {
    snapshot();
    String last = "v" + (snapshots.size() - 1);
    curvefs("snapshot", "delete", mover.path("tree"), last).ok();
    awaitCollection();
    assertThat(read("tree")).isEqualTo(snapshots.remove(last));

    snapshot();
    Shell.bash(writer.root(), "rm -r tree");
    awaitCollection();
    cluster.fsck(FILE_SYSTEM).ok();
    for (Map.Entry<String, Map<String, String>> snapshot : snapshots.entrySet()) {
      assertThat(read("tree.snapshots/" + snapshot.getKey())).isEqualTo(snapshot.getValue());
      curvefs("snapshot", "delete", mover.path("tree"), snapshot.getKey()).ok();
    }

    assertThat(mover.path("tree.snapshots")).isEmptyDirectory();
    Await.until(
        "an empty bucket",
        SOON,
        () ->
            cluster.objects(FILE_SYSTEM).stream()
                .noneMatch(object -> object.toString().contains("/data/")));
  }

  private void awaitCollection() {
    Await.until(
        "garbage collection",
        SOON,
        () -> json("gc", FILE_SYSTEM).required("queued_objects").asLong() == 0);
    mover.dropCaches();
  }

  private JsonNode json(String... command) {
    List<String> line = Stream.concat(Stream.of(command), Stream.of("--json")).toList();
    return JsonMapper.shared().readTree(cluster.run(line).ok().out());
  }
}
