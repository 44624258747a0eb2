package io.curvefs.e2e.recovery;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Mixes everything that shares, holds or frees objects with leader kills, then recovers from the
 * bucket. A model has the contents of each file of the tree and of its snapshots.
 */
@Tag("long")
@Timeout(600)
class SnapshotRecoveryModelTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String NAME = "mixed";
  private static final int DIRECTORIES = 4;

  // The name of a rollback's staging directory shows its phase.
  private static final String PREPARATION = ".curvefs-restore-";
  private static final String RENAMES = ".replaced";

  private final Random random = new Random(TestSeed.get());

  /** The contents of the live files, by path in the tree. */
  private Map<String, ByteString> files = new TreeMap<>();

  private final List<Snapshot> snapshots = new ArrayList<>();
  private int names;
  private MemoryS3Server s3;
  private Cluster cluster;
  private Mount writer;
  private Mount reader;

  private record Snapshot(String name, Map<String, ByteString> files) {}

  @BeforeEach
  void start() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket(NAME);
    cluster = new Cluster(3);
    cluster.balance("pause").ok();
    run("fs", "create", NAME, "--bucket", NAME, bucketOptions());
    writer = cluster.unmounted(NAME);
    reader = cluster.unmounted(NAME, "cache_size=0");
    Mount.mountAll(writer, reader);
    for (int i = 0; i < DIRECTORIES; i++) {
      Files.createDirectories(live("d" + i));
    }
  }

  @AfterEach
  void stop() {
    cluster.close();
    s3.close();
  }

  @Test
  void snapshots_and_the_last_backup_survive_leader_kills_and_the_loss_of_all_metaservers()
      throws IOException {
    changeFiles(60);
    createSnapshot();
    mix(() -> rollBackDuringKill(PREPARATION, 0), this::backUp);
    mix(() -> rollBackDuringKill(RENAMES, 0), this::backUpDuringKill);
    mix(() -> rollBackDuringKill(RENAMES, 120), this::backUp); // too many for one transaction
    changeFiles(20);
    backUp();
    Map<String, ByteString> savedFiles = Map.copyOf(files);
    List<Snapshot> savedSnapshots = List.copyOf(snapshots);
    mix(this::rollBack);
    run("fsck", NAME);
    // Only the backup's hold keeps its objects from now on.
    deleteSnapshots();
    curvefs("remove", live("")).ok();
    Await.until(
        "the last close", TIMEOUT, () -> json("gc", NAME).required("used_objects").asLong() == 0);
    awaitCollection();

    cluster.close();
    s3.bucket(NAME).advanceClock(Duration.ofMinutes(2));
    cluster = new Cluster(1);
    run("recover", "s3://" + NAME, NAME, bucketOptions());

    assertThat(json("fs", "info", NAME).required("backup_interval_seconds").asInt())
        .isEqualTo(3600);
    reader = cluster.mount(NAME, "cache_size=0");
    writer = reader;
    assertContents(savedFiles, savedSnapshots);
    run("fsck", NAME, "--read");

    // The new cluster must know which objects the recovered files share.
    files = new TreeMap<>(savedFiles);
    snapshots.addAll(savedSnapshots);
    rollBack();
    deleteSnapshots();
    backUp();
    awaitCollection();
    assertContents(files, snapshots);
    run("fsck", NAME, "--read");
  }

  /** Runs each operation once, in random order, and changes files in between. */
  private void mix(TaskGroup.Task... additional) throws IOException {
    List<TaskGroup.Task> operations = new ArrayList<>(List.of(additional));
    operations.add(this::cloneDirectory);
    operations.add(() -> curvefs("compact", "--clones", live("")).ok());
    operations.add(this::createSnapshot);
    operations.add(this::thinSnapshots);
    Collections.shuffle(operations, random);
    for (TaskGroup.Task operation : operations) {
      changeFiles(1 + random.nextInt(15));
      operation.run();
    }
    assertContents(files, snapshots);
  }

  private void changeFiles(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      switch (files.isEmpty() ? 0 : random.nextInt(7)) {
        case 0, 1, 2 -> write("d" + random.nextInt(DIRECTORIES) + "/f" + random.nextInt(12));
        case 3, 4 -> write(pick(files.keySet()));
        case 5 -> truncate(pick(files.keySet()));
        default -> {
          String path = pick(files.keySet());
          Files.delete(live(path));
          files.remove(path);
        }
      }
    }
  }

  /** Writes an inline block, one object or several. */
  private void write(String path) throws IOException {
    int lengthMax = random.nextInt(30) == 0 ? 6 << 20 : pick(List.of(4000, 300_000));
    byte[] data = new byte[random.nextInt(lengthMax * 3 / 4, lengthMax)];
    random.nextBytes(data);
    byte[] before = files.getOrDefault(path, ByteString.EMPTY).toByteArray();
    int offset = random.nextBoolean() ? 0 : random.nextInt(before.length + 1);
    try (RandomAccessFile file = new RandomAccessFile(live(path).toFile(), "rw")) {
      file.seek(offset);
      file.write(data);
    }
    byte[] after = Arrays.copyOf(before, Math.max(before.length, offset + data.length));
    System.arraycopy(data, 0, after, offset, data.length);
    files.put(path, ByteString.copyFrom(after));
  }

  private void truncate(String path) throws IOException {
    byte[] before = files.getOrDefault(path, ByteString.EMPTY).toByteArray();
    int length = pick(List.of(0, before.length / 2, before.length + 5000));
    try (RandomAccessFile file = new RandomAccessFile(live(path).toFile(), "rw")) {
      file.setLength(length);
    }
    files.put(path, ByteString.copyFrom(Arrays.copyOf(before, length)));
  }

  private void cloneDirectory() {
    String source = "d" + random.nextInt(DIRECTORIES) + "/";
    String clone = "clone" + names++ + "/";
    curvefs("clone", live(source), live(clone)).ok();
    Map.copyOf(files).forEach((path, data) -> files.put(path.replace(source, clone), data));
  }

  private void createSnapshot() {
    String name = "v" + names++;
    curvefs("snapshot", "create", live(""), name).ok();
    snapshots.add(new Snapshot(name, Map.copyOf(files)));
  }

  private void thinSnapshots() {
    while (snapshots.size() > 2) {
      delete(pick(snapshots));
    }
  }

  private void deleteSnapshots() {
    List.copyOf(snapshots).forEach(this::delete);
  }

  private void delete(Snapshot snapshot) {
    curvefs("snapshot", "delete", live(""), snapshot.name).ok();
    snapshots.remove(snapshot);
  }

  private void rollBack() throws IOException {
    rollBack(0, "");
  }

  private void rollBackDuringKill(String phase, int changes) throws IOException {
    changeFiles(changes);
    int group =
        json("info", NAME, "/tree/d" + random.nextInt(DIRECTORIES)).required("raft_group").asInt();
    rollBack(leaderOf(group), phase);
  }

  /** Kills the victim, unless it is 0, once a name in the snapshot directory contains the phase. */
  private void rollBack(int victim, String phase) throws IOException {
    write("d0/new" + names++); // the tree now differs from every snapshot
    assertFiles("tree", files); // fills the caches that the rollback must invalidate
    Snapshot target = pick(snapshots);
    CompletableFuture<Shell.Result> running =
        CompletableFuture.supplyAsync(
            () -> curvefs("snapshot", "restore", live(""), target.name, "--in-place", "--json"),
            task -> new Thread(task).start());
    if (victim != 0) {
      while (!running.isDone() && snapshotNames().noneMatch(name -> name.contains(phase))) {
        LockSupport.parkNanos(1_000_000);
      }
      cluster.metaserver(victim).kill();
      cluster.startMetaserver(victim);
    }
    JsonNode report = JsonMapper.shared().readTree(running.join().ok().out());
    System.out.println(report);
    snapshots.add(new Snapshot(report.required("saved_as").asString(), files));
    files = new TreeMap<>(target.files);
    assertFiles("tree", files);
    assertThat(curvefs("snapshot", "diff", reader.path("tree"), target.name).ok().out()).isEmpty();
  }

  private void backUp() {
    run("fs", "backup", NAME);
  }

  /** Kills the coordinator's leader while it writes a backup, which its successor repeats. */
  private void backUpDuringKill() {
    int victim = leaderOf(0);
    String object = pick(List.of("/000000", "/manifest"));
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT") && request.key().endsWith(object)) {
            cluster.metaserver(victim).kill();
          }
        });
    backUp();
    s3.beforeRequest(request -> {});
    assertThat(cluster.metaserver(victim).isAlive()).isFalse();
    cluster.startMetaserver(victim);
  }

  private int leaderOf(int group) {
    Await.until("all replicas", TIMEOUT, () -> cluster.members().exit() == 0);
    return json("balance", "status")
        .required("groups")
        .valueStream()
        .filter(one -> one.required("id").asInt() == group)
        .findFirst()
        .orElseThrow()
        .required("leader")
        .asInt();
  }

  /** Waits until all remaining garbage is held for the backup. */
  private void awaitCollection() {
    Await.until(
        "garbage collection",
        TIMEOUT,
        () ->
            json("gc", NAME).required("queued_bytes").asLong()
                <= json("fs", "info", NAME).required("held_bytes").asLong());
  }

  private void assertContents(Map<String, ByteString> tree, List<Snapshot> expected)
      throws IOException {
    reader.dropCaches();
    assertFiles("tree", tree);
    assertThat(snapshotNames())
        .containsExactlyInAnyOrderElementsOf(expected.stream().map(Snapshot::name).toList());
    for (Snapshot snapshot : expected) {
      assertFiles("tree.snapshots/" + snapshot.name, snapshot.files);
    }
  }

  private void assertFiles(String directory, Map<String, ByteString> expected) throws IOException {
    Path top = reader.path(directory);
    // Before the listing, which would refresh stale names.
    for (Map.Entry<String, ByteString> file : expected.entrySet()) {
      Path path = top.resolve(file.getKey());
      assertThat(ByteString.copyFrom(Files.readAllBytes(path)))
          .as("%s", path)
          .isEqualTo(file.getValue());
    }
    try (Stream<Path> paths = Files.walk(top)) {
      assertThat(paths.filter(Files::isRegularFile).map(path -> top.relativize(path).toString()))
          .containsExactlyInAnyOrderElementsOf(expected.keySet());
    }
  }

  private Stream<String> snapshotNames() {
    return Stream.of(writer.path("tree.snapshots").toFile().list());
  }

  private Path live(String path) {
    return writer.path("tree").resolve(path);
  }

  private <T> T pick(Collection<T> choices) {
    return List.copyOf(choices).get(random.nextInt(choices.size()));
  }

  private List<String> bucketOptions() {
    return List.of("--endpoint=" + s3.endpoint(), "--access-key=any", "--secret-key=any");
  }

  private String run(Object... command) {
    return cluster.run(LocalClusterArguments.line(command)).ok().out();
  }

  private JsonNode json(String... command) {
    return JsonMapper.shared().readTree(run(List.of(command), "--json"));
  }
}
