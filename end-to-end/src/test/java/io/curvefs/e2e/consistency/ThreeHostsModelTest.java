package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.fixture.MountAgent.DONE;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.MountAgent;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.Session;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.Network;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.testing.TestSeed;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Random locks, renames, quotas, writes, removals and tree commands from three mounts, while
 * metaservers are killed. Every answer is compared with a model. Other runs: {@code
 * -Dcurvefs.test.seed=N}.
 */
@Timeout(600)
@Tag("long")
class ThreeHostsModelTest {
  private static final long SEED = TestSeed.get();
  private static final int STEPS_PER_ROUND = 200;
  private static final int STEPS_PER_TREE_COMMAND = 12;
  private static final int HOSTS = 3;
  private static final Duration SOON = Duration.ofSeconds(60);
  private static final List<String> NAMES = List.of("a", "b", "c", "d");
  private static final int LOCKED_BYTES = 8;

  /** Flags of renameat2(2). */
  private static final int NOREPLACE = 1;

  private static final int EXCHANGE = 2;

  /** Random writes stay far below all quotas: mounts keep to them only within a bound. */
  private static final int QUOTA_BYTES_MIN = 1 << 24;

  private static final long BEYOND_QUOTAS = 1L << 30;

  /** Owners of locks on a host: the agent's process, and the file that it holds open. */
  private static final int PROCESS = 0;

  private static final int OPEN_FILE = 1;

  private static final class Node {
    final long id;
    final boolean isDirectory;
    final Map<String, Node> children = new TreeMap<>();
    long length;
    Quota quota;

    /** Their sessions are the numbers of hosts. */
    List<FileLock> locks = List.of();

    Node(long id, boolean isDirectory) {
      this.id = id;
      this.isDirectory = isDirectory;
    }

    Stream<Node> tree() {
      return Stream.concat(Stream.of(this), children.values().stream().flatMap(Node::tree));
    }

    boolean has(Node node) {
      return tree().anyMatch(node::equals);
    }

    /** As the agent prints a tree. */
    String text() {
      return isDirectory
          ? children.entrySet().stream()
              .map(child -> child.getKey() + "=" + child.getValue().text())
              .collect(Collectors.joining(" ", id + "(", ")"))
          : id + ":" + length;
    }
  }

  /** A name that may be free. */
  private record Place(Node parent, String name, String path) {
    Node node() {
      return parent.children.get(name);
    }
  }

  private final Random random = new Random(SEED);
  private final Node root = new Node(InodeId.ROOT.value(), true);
  private final List<MountAgent> agents = new ArrayList<>();

  /** Files that all agents hold open, whatever becomes of their names. */
  private final List<Node> held = new ArrayList<>();

  private final List<String> history = new ArrayList<>();
  private final Set<String> answersSeen = new TreeSet<>();
  private List<Mount> mounts;
  private int treeCommands;
  @TempDir Path sources;
  private Cluster cluster;
  private MetaClient admin;
  private int host;

  @BeforeEach
  void start() throws Exception {
    cluster = new Cluster(3);
    cluster.balance("pause").ok();
    awaitReplicas();
    cluster.createFileSystem(Storage.BUCKET, "model");
    mounts =
        Stream.generate(() -> cluster.unmounted("model", "attr_timeout=0", "entry_timeout=0"))
            .limit(HOSTS)
            .toList();
    mounts.parallelStream().forEach(Mount::mount);
    for (Mount mount : mounts) {
      agents.add(new MountAgent(mount));
    }
    admin =
        MetaClient.connect(
            Stream.of(cluster.addresses().split(",")).map(HostPort::parse).toList(),
            "model",
            Session.newBuilder().setHost("test").build(),
            MetaOptions.DEFAULTS,
            SOON,
            Scheduler.SYSTEM,
            Network.TCP,
            new SimpleMeterRegistry());
  }

  @AfterEach
  void stop() {
    agents.forEach(MountAgent::close);
    if (admin != null) {
      admin.close();
    }
    cluster.close();
  }

  @Test
  void three_mounts_answer_as_one_host_would_while_a_metaserver_is_killed() throws Exception {
    run(1);
  }

  @Test
  void the_same_while_each_leader_is_killed() throws Exception {
    run(3);
  }

  private void run(int rounds) throws Exception {
    for (String name : NAMES.subList(0, 2)) {
      Place place = new Place(root, name, name);
      create(place, false);
      held.add(place.node());
      for (host = 0; host < HOSTS; host++) {
        expect(DONE, "hold", name, place.node().id);
      }
      host = 0;
    }
    for (int round = 0; round < rounds; round++) {
      int victim = 1 + round;
      steps(STEPS_PER_ROUND / 2);
      awaitReplicas();
      history.add("metaserver " + victim + " is killed");
      CompletableFuture<Void> crash =
          CompletableFuture.runAsync(
              () -> {
                cluster.metaserver(victim).kill();
                cluster.startMetaserver(victim);
              },
              CompletableFuture.delayedExecutor(random.nextInt(100), TimeUnit.MILLISECONDS));
      try {
        steps(STEPS_PER_ROUND / 2);
      } finally {
        crash.join();
      }
      compareNamesAndLocks();
      compareQuotas();
    }
    assertThat(answersSeen)
        .as("what seed %d has tried", SEED)
        .contains("flock EAGAIN", "lock EAGAIN", "rename done", "rename EEXIST", "rename EINVAL")
        .contains("curvefs clone", "curvefs copy", "curvefs remove");
  }

  private void awaitReplicas() {
    Await.until(
        "all groups on all servers",
        SOON,
        () -> InProcessCommand.curvefs("cluster", "--meta", cluster.addresses()).exit() == 0);
  }

  private void steps(int count) throws Exception {
    for (int step = 0; step < count; step++) {
      host = random.nextInt(HOSTS);
      switch (random.nextInt(16)) {
        case 0, 1, 2 -> create(anyPlace(), random.nextBoolean());
        case 3 -> remove(likelyTaken());
        case 4, 5 -> write(likelyTaken());
        case 6, 7 -> rename(likelyTaken(), anyPlace(), 0);
        case 8 -> rename(likelyTaken(), anyPlace(), NOREPLACE);
        case 9, 10 -> rename(likelyTaken(), likelyTaken(), EXCHANGE);
        case 11 -> setQuota();
        case 12 -> flock(pick(held));
        default -> lock(pick(held));
      }
      if (step % STEPS_PER_TREE_COMMAND == STEPS_PER_TREE_COMMAND - 1) {
        host = random.nextInt(HOSTS);
        switch (treeCommands++ % 3) {
          case 0 -> copyTree();
          case 1 -> cloneTree(likelyTaken(), anyPlace());
          default -> removeTree(likelyTaken());
        }
      }
    }
  }

  private Path path(Place place) {
    return mounts.get(host).root().resolve(place.path).normalize();
  }

  /** Runs a tree command on the current host, and returns whether it was meant to succeed. */
  private boolean command(boolean succeeds, String name, Path... paths) {
    String[] words =
        Stream.concat(Stream.of(name), Stream.of(paths).map(Path::toString)).toArray(String[]::new);
    var result = InProcessCommand.curvefs((Object[]) words);
    history.add("host %d: curvefs %s: %s".formatted(host, String.join(" ", words), result));
    assertThat(result.exit() == 0).as(this::story).isEqualTo(succeeds);
    if (succeeds) {
      answersSeen.add("curvefs " + name);
    }
    return succeeds;
  }

  /** Adds a new tree with the shape of another to the model. Any host sees it at once. */
  private void addCopy(Node original, Place place) throws IOException {
    host = random.nextInt(HOSTS);
    String inode = ask("inode", place.path);
    assertThat(inode).as(this::story).containsOnlyDigits();
    Node copy = new Node(Long.parseLong(inode), original.isDirectory);
    assertThat(root.tree()).as(this::story).noneMatch(node -> node.id == copy.id);
    copy.length = original.length;
    place.parent.children.put(place.name, copy);
    for (Map.Entry<String, Node> child : original.children.entrySet()) {
      addCopy(child.getValue(), new Place(copy, child.getKey(), place.path + "/" + child.getKey()));
    }
    expect(copy.text(), "tree", place.path);
  }

  /** Writes a random local tree and returns its shape. */
  private Node writeSource(Path path, int levels) throws IOException {
    Node node = new Node(0, levels > 0);
    if (node.isDirectory) {
      Files.createDirectory(path);
      for (String name : NAMES.subList(0, 1 + random.nextInt(2))) {
        node.children.put(name, writeSource(path.resolve(name), random.nextInt(levels)));
      }
    } else {
      node.length = random.nextInt(5000);
      Files.write(path, new byte[(int) node.length]);
    }
    return node;
  }

  private void copyTree() throws IOException {
    List<Place> free = places(root, ".").filter(place -> place.node() == null).toList();
    if (!free.isEmpty()) {
      Place to = pick(free);
      Path source = sources.resolve("tree" + treeCommands);
      Node shape = writeSource(source, 3);
      command(true, "copy", source, path(to));
      addCopy(shape, to);
    }
  }

  private void cloneTree(Place from, Place to) throws IOException {
    Node original = from.node();
    boolean isValid = original != null && to.node() == null && !original.has(to.parent);
    if (command(isValid, "clone", path(from), path(to))) {
      addCopy(original, to);
    }
  }

  private void removeTree(Place place) throws IOException {
    if (command(place.node() != null, "remove", path(place))) {
      place.parent.children.remove(place.name);
      host = random.nextInt(HOSTS);
      expect("ENOENT", "inode", place.path);
    }
  }

  private <T> T pick(List<T> list) {
    return list.get(random.nextInt(list.size()));
  }

  private static Stream<Place> places(Node directory, String path) {
    return NAMES.stream()
        .map(name -> new Place(directory, name, path + "/" + name))
        .flatMap(
            place ->
                Stream.concat(
                    Stream.of(place),
                    place.node() != null && place.node().isDirectory
                        ? places(place.node(), place.path)
                        : Stream.empty()));
  }

  private Place anyPlace() {
    return pick(places(root, ".").toList());
  }

  private Place likelyTaken() {
    List<Place> taken = places(root, ".").filter(place -> place.node() != null).toList();
    return taken.isEmpty() || random.nextInt(10) == 0 ? anyPlace() : pick(taken);
  }

  private String ask(Object... words) throws IOException {
    String call = Stream.of(words).map(Object::toString).collect(Collectors.joining(" "));
    String answer = agents.get(host).ask(call);
    history.add("host %d: %s: %s".formatted(host, call, answer));
    answersSeen.add(words[0] + " " + answer);
    return answer;
  }

  private void expect(String expected, Object... words) throws IOException {
    assertThat(ask(words)).as(this::story).isEqualTo(expected);
  }

  private String story() {
    List<String> last = history.subList(Math.max(0, history.size() - 12), history.size());
    return "seed %d, %d calls, the last:%n%s"
        .formatted(SEED, history.size(), String.join("\n", last));
  }

  private void create(Place place, boolean isDirectory) throws IOException {
    expect(place.node() == null ? DONE : "EEXIST", isDirectory ? "mkdir" : "create", place.path);
    if (place.node() == null) {
      place.parent.children.put(
          place.name, new Node(Long.parseLong(ask("inode", place.path)), isDirectory));
    }
  }

  private void remove(Place place) throws IOException {
    Node node = place.node();
    String expected = node == null ? "ENOENT" : node.children.isEmpty() ? DONE : "ENOTEMPTY";
    expect(expected, node != null && node.isDirectory ? "rmdir" : "unlink", place.path);
    if (expected.equals(DONE)) {
      place.parent.children.remove(place.name);
    }
  }

  /** Closing the file afterwards ends the locks that the process has of it. */
  private void write(Place place) throws IOException {
    Node file = place.node();
    int offset = random.nextInt(5000);
    expect(
        file == null ? "ENOENT" : file.isDirectory ? "EISDIR" : DONE, "write", place.path, offset);
    if (file != null && !file.isDirectory) {
      file.length = Math.max(file.length, offset + 1);
      file.locks = LockList.with(file.locks, wanted(PROCESS, FileLock.Type.NONE).build());
    }
  }

  private void rename(Place from, Place to, int flags) throws IOException {
    Node moved = from.node();
    Node target = to.node();
    String expected = renameAnswer(from, to, flags);
    expect(expected, "rename", from.path, to.path, flags);
    if (expected.equals(DONE)) {
      from.parent.children.compute(from.name, (name, old) -> flags == EXCHANGE ? target : null);
      to.parent.children.put(to.name, moved);
    }
  }

  /** In the order of Linux's checks. */
  private static String renameAnswer(Place from, Place to, int flags) {
    Node moved = from.node();
    Node target = to.node();
    if (moved == null || (target == null && flags == EXCHANGE)) {
      return "ENOENT";
    }
    if (target != null && flags == NOREPLACE) {
      return "EEXIST";
    }
    if (moved.has(to.parent)) {
      return "EINVAL";
    }
    if (target != null && target.has(from.parent)) {
      return flags == EXCHANGE ? "EINVAL" : "ENOTEMPTY";
    }
    if (target == null || target == moved || flags == EXCHANGE) {
      return DONE;
    }
    if (moved.isDirectory != target.isDirectory) {
      return moved.isDirectory ? "ENOTDIR" : "EISDIR";
    }
    return target.children.isEmpty() ? DONE : "ENOTEMPTY";
  }

  private void setQuota() throws ErrorCodeException {
    List<Node> limited = root.tree().filter(node -> node.quota != null).toList();
    Node directory =
        limited.size() > 1 + random.nextInt(5)
            ? pick(limited)
            : pick(root.tree().filter(node -> node.isDirectory).toList());
    directory.quota =
        directory.quota != null
            ? null
            : Quota.newBuilder().setBytesMax(QUOTA_BYTES_MIN + random.nextInt(1000)).build();
    history.add("quota of " + directory.id + (directory.quota == null ? " removed" : " set"));
    new QuotaClient(admin).set(new InodeId(directory.id), directory.quota);
  }

  private FileLock.Builder wanted(int owner, FileLock.Type type) {
    return FileLock.newBuilder()
        .setSession(host)
        .setOwner(owner)
        .setType(type)
        .setLast(LockList.END);
  }

  /** A change of its type that is refused leaves the owner without a lock: flock(2). */
  private void flock(Node file) throws IOException {
    FileLock lock =
        wanted(OPEN_FILE, FileLock.Type.forNumber(random.nextInt(3))).setFlock(true).build();
    boolean isFree = LockList.conflict(file.locks, lock) == null;
    expect(isFree ? DONE : "EAGAIN", "flock", file.id, lock.getType());
    file.locks = LockList.with(file.locks, isFree ? lock : lock.toBuilder().clearType().build());
  }

  private void lock(Node file) throws IOException {
    int owner = random.nextInt(2);
    int first = random.nextInt(LOCKED_BYTES);
    int count = random.nextInt(4); // 0: to the end
    FileLock lock =
        wanted(owner, FileLock.Type.forNumber(random.nextInt(3)))
            .setFirst(first)
            .setLast(count == 0 ? LockList.END : first + count - 1)
            .build();
    boolean isFree = LockList.conflict(file.locks, lock) == null;
    expect(
        isFree ? DONE : "EAGAIN",
        "lock",
        file.id,
        owner == PROCESS ? "F_SETLK" : "F_OFD_SETLK",
        lock.getType(),
        first,
        count);
    if (isFree) {
      file.locks = LockList.with(file.locks, lock);
    }
  }

  private void compareNamesAndLocks() throws IOException {
    for (host = 0; host < HOSTS; host++) {
      expect(root.text(), "tree", ".");
      for (Node file : held) {
        for (int at = 0; at < LOCKED_BYTES; at++) {
          for (FileLock.Type type : List.of(FileLock.Type.SHARED, FileLock.Type.EXCLUSIVE)) {
            FileLock lock = wanted(PROCESS, type).setFirst(at).setLast(at).build();
            expect(
                LockList.conflict(file.locks, lock) == null ? "free" : "taken",
                "lock",
                file.id,
                "F_GETLK",
                type,
                at,
                1);
          }
        }
      }
    }
  }

  /**
   * The sums, once recounts are over; and that each file is held to the quotas above it, and no
   * others.
   */
  private void compareQuotas() throws Exception {
    Map<InodeId, QuotaUse> expected = new HashMap<>();
    List<Node> limited = root.tree().filter(node -> node.quota != null).toList();
    for (Node top : limited) {
      QuotaUse.Builder use = QuotaUse.newBuilder().setDirectory(top.id).setQuota(top.quota);
      use.setInodes(top.tree().count() - 1)
          .setBytes(top.tree().mapToLong(node -> node.length).sum());
      expected.put(new InodeId(top.id), use.build());
    }
    try {
      Await.until(
          "the sums of quotas",
          SOON,
          () ->
              new QuotaClient(admin)
                  .count(List.of(), SOON)
                  .equals(new QuotaClient.QuotaUsageReport(expected, false)));
    } finally {
      assertThat(new QuotaClient(admin).count(List.of(), SOON).uses())
          .as(this::story)
          .isEqualTo(expected);
    }
    for (Place place :
        places(root, ".").filter(at -> at.node() != null && !at.node().isDirectory).toList()) {
      host = random.nextInt(HOSTS);
      String answer =
          root.quota != null
              ? "ENOSPC"
              : limited.stream().anyMatch(top -> top.has(place.node())) ? "EDQUOT" : DONE;
      Await.until(
          answer + " for " + place.path,
          SOON,
          () -> {
            String got = ask("truncate", place.path, BEYOND_QUOTAS);
            if (got.equals(DONE)) {
              expect(DONE, "truncate", place.path, place.node().length);
            }
            return got.equals(answer);
          });
    }
  }
}
