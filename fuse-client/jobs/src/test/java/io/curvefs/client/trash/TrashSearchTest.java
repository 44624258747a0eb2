package io.curvefs.client.trash;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a search of the trash finds after random histories, and what it costs. */
@Tag("extended")
@Timeout(120)
class TrashSearchTest {
  private static final int GROUPS = 2;
  private static final int ALICE = 1000;
  private static final int BOB = 1001;
  private static final int TOKEN = 0;

  private static LocalCluster cluster;
  private static int number;

  private LocalMount mount;

  /** The model: the existing entries by path, and the deleted ones by inode. */
  private final TreeMap<String, InodeId> existing = new TreeMap<>();

  private final Map<Long, Deletion> deleted = new HashMap<>();

  private record Deletion(String path, int uid) {}

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, GROUPS);
    cluster.setTrash(3600);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    cluster.createFileSystem("fs" + ++number);
    mount = new LocalMount(cluster, "fs" + number);
    existing.put("", InodeId.ROOT);
  }

  @AfterEach
  void unmount() throws IOException {
    mount.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private InodeId make(InodeId parent, String name, FileType type) throws IOException {
    CallerIdentity owner = new CallerIdentity(ALICE, ALICE);
    return mount.vfs.entries().make(owner, parent, name(name), type, 0777, 0).id();
  }

  private static String parentOf(String path) {
    return path.substring(0, path.lastIndexOf('/'));
  }

  private static String nameOf(String path) {
    return path.substring(path.lastIndexOf('/') + 1);
  }

  private static boolean isFile(String path) {
    return nameOf(path).startsWith("f");
  }

  private void makeWithParents(String path) throws IOException {
    if (!existing.containsKey(path)) {
      makeWithParents(parentOf(path));
      FileType type = isFile(path) ? FileType.REGULAR : FileType.DIRECTORY;
      existing.put(path, make(existing.get(parentOf(path)), nameOf(path), type));
    }
  }

  private void remove(String path, int uid) throws IOException {
    InodeId parent = existing.get(parentOf(path));
    ByteString name = name(nameOf(path));
    DeleterScope.run(
        Deleter.newBuilder().setUid(uid).build(),
        () -> {
          if (isFile(path)) {
            mount.vfs.entries().unlink(parent, name);
          } else {
            mount.vfs.entries().removeDirectory(parent, name);
          }
        });
    long inode = existing.remove(path).value();
    deleted.put(inode, new Deletion(path, uid));
    // The inode's Raft group may apply the removal just after the parent's group has answered.
    TrashClient trash = new TrashClient(mount.meta);
    while (trash.named(parent, name).stream().noneMatch(entry -> entry.getId() == inode)) {
      mount.meta.scheduler().pause(Duration.ofMillis(1));
    }
  }

  private static JobCaller caller(int uid) {
    return new JobCaller(uid, ALICE, Set.of(), 0, true);
  }

  private TrashPathFinder finder(int uid) throws IOException {
    return new TrashPathFinder(
        mount.namespace,
        mount.meta,
        uid == TOKEN
            ? TrashScope.ALL
            : new TrashScope(InodeId.ROOT, caller(uid), List.of(), () -> {}));
  }

  private Map<Long, String> list(int uid, String path) throws IOException {
    Map<Long, String> lines = new TreeMap<>();
    finder(uid)
        .list(
            name(path),
            (found, line) -> assertThat(lines.put(line.getInode(), found.toStringUtf8())).isNull());
    return lines;
  }

  /** Lists a path, and then each listed directory. */
  private Map<Long, String> listRecursively(int uid, String path) throws IOException {
    Map<Long, String> lines = list(uid, path);
    for (String found : new TreeSet<>(lines.values())) {
      if (!found.equals(path) && !isFile(found)) {
        lines.putAll(listRecursively(uid, found));
      }
    }
    return lines;
  }

  private List<ErrorCode> restore(int uid, TrashSelection.Builder selection) throws IOException {
    List<ErrorCode> failures = new ArrayList<>();
    new TrashRestoreJob(
            mount.namespace, mount.meta, uid == TOKEN ? null : mount.vfs.trees(), selection.build())
        .run(
            new TreeJobContext(caller(uid), InodeId.ROOT, 1),
            finder(uid),
            (path, reason) -> failures.add(reason));
    return failures;
  }

  private InodeId resolve(String path) throws IOException {
    InodeId at = InodeId.ROOT;
    for (ByteString name : FileNameCodec.names(name(path))) {
      at = at == null ? null : mount.namespace.fetchChildOrNull(at, name);
    }
    return at;
  }

  @ParameterizedTest(name = "seed {0}, uid {1}")
  @CsvSource({"1, 1000", "2, 1001", "3, 1000", "4, 0", "5, 0"})
  void every_deletion_is_listed_and_every_line_is_restored_by_its_path(long seed, int uid)
      throws IOException {
    Random random = new Random(seed);
    makeWithParents("/t");
    for (int step = 0; step < 50; step++) {
      StringBuilder path = new StringBuilder("/t");
      for (int depth = 1 + random.nextInt(3); depth > 0; depth--) {
        path.append(random.nextBoolean() ? "/a" : "/b");
      }
      if (random.nextInt(3) > 0) {
        makeWithParents(path + "/f" + random.nextInt(4));
      } else {
        for (String victim :
            List.copyOf(
                existing.subMap(path.toString(), true, path + "0", false).descendingKeySet())) {
          remove(victim, random.nextBoolean() ? ALICE : BOB);
        }
      }
    }
    Map<Long, String> expected = new TreeMap<>();
    deleted.forEach(
        (inode, deletion) -> {
          if (uid == TOKEN || deletion.uid() == uid) {
            expected.put(inode, deletion.path());
          }
        });
    assertThat(expected).hasSizeGreaterThan(8);
    assertThat(listRecursively(uid, "")).isEqualTo(expected);

    List<Long> lines = new ArrayList<>(expected.keySet());
    Collections.shuffle(lines, random);
    for (long inode : lines) {
      String path = expected.get(inode);
      if (list(uid, path).containsKey(inode)) { // otherwise it came back with another line
        restoreLine(uid, path, inode);
      }
    }
    assertThat(listRecursively(uid, "").values()).noneMatch(TrashSearchTest::isFile);
  }

  /** Only another entry with the same path may be in the way, and then --to must work. */
  private void restoreLine(int uid, String path, long inode) throws IOException {
    TrashSelection.Builder line = TrashSelection.newBuilder().addPaths(name(path)).setInode(inode);
    InodeId holder = resolve(path);
    List<ErrorCode> failures = restore(uid, line);
    assertThat(failures).as(path).allMatch(ErrorCode.EEXIST::equals);
    assertThat(resolve(path)).as(path).isEqualTo(holder == null ? new InodeId(inode) : holder);
    if (holder != null && isFile(path)) {
      assertThat(failures).hasSize(1);
      makeWithParents("/to" + inode);
      assertThat(restore(uid, line.setTo(name("/to" + inode)))).isEmpty();
      assertThat(resolve("/to" + inode + "/" + nameOf(path))).isEqualTo(new InodeId(inode));
    }
  }

  /** Returns the requests for trash entries, inodes and names that listing a path sends. */
  private List<Integer> cost(String path, String... lines) throws IOException {
    List<String> operations = List.of("LIST_TRASH", "GET_INODES", "LIST_DIRECTORY");
    List<Double> before = operations.stream().map(mount::requests).toList();
    assertThat(list(TOKEN, path).values()).containsExactlyInAnyOrder(lines);
    return operations.stream()
        .map(each -> (int) (mount.requests(each) - before.get(operations.indexOf(each))))
        .toList();
  }

  @Test
  void the_cost_follows_the_smaller_of_the_tree_and_the_trash() throws Exception {
    int count = 300;
    for (String path : List.of("/small/sub/f", "/large/z/z/f")) {
      makeWithParents(path);
      remove(path, ALICE);
    }
    InodeId[] directories = new InodeId[count];
    Crowd.make(
        count, i -> directories[i] = make(existing.get("/large"), "d" + i, FileType.DIRECTORY));
    List<Integer> small = cost("/small", "/small/sub/f");
    assertThat(small.get(0)).isEqualTo(4 * GROUPS); // its own name twice, and its two directories
    assertThat(cost("/large", "/large/z/z/f")).allMatch(requests -> requests < 25);

    Crowd.make(
        count,
        i -> {
          make(directories[i], "f", FileType.REGULAR);
          mount.vfs.entries().unlink(directories[i], name("f"));
        });

    assertThat(cost("/small", "/small/sub/f")).isEqualTo(small);
    assertThat(list(TOKEN, "/large")).hasSize(count + 1);
    RaftGroupId group = mount.meta.groupOf(directories[0]);
    assertThat(
            new TrashClient(mount.meta)
                .onePerDirectory(group, ByteString.EMPTY, 7)
                .getInodesCount())
        .isEqualTo(7);
  }
}
