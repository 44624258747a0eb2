package io.curvefs.e2e.performance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.ServerCounters;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What operations cost, by the counters that users can read too. */
@Tag("volumes")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("extended")
class CostTest {
  /** What the kernel has been told it knows for longer than any machine takes for a test. */
  private static final String[] LONG_TIMEOUTS = {"attr_timeout=3600", "entry_timeout=3600"};

  /**
   * The most requests of each type for each step on a tree. Most kernels fetch a directory's mode
   * again after each removal in it, on any FUSE file system.
   */
  private static final String TREE_LIMITS =
      """
      unpack kernel.LOOKUP=240 kernel.SETATTR=204 kernel.GETXATTR=140 kernel.GETATTR=32
      unpack kernel.CREATE=64 kernel.WRITE=64 kernel.FLUSH=64 kernel.RELEASE=64
      unpack rpc.CREATE=68 rpc.COMMIT=64 rpc.SET_ATTRIBUTES=12 entries=148
      read kernel.LOOKUP=88 kernel.OPEN=64 kernel.READ=64 kernel.RELEASE=72 kernel.READDIR=12 entries=0
      list kernel.LOOKUP=12 kernel.READDIR=12 entries=0
      remove kernel.LOOKUP=32 kernel.UNLINK=64 kernel.GETATTR=80 kernel.READDIR=16
      remove kernel.OPENDIR=12 kernel.RELEASEDIR=12 rpc.UNLINK=64 entries=72
      """;

  /** The limit of all other types: two for each directory. */
  private static final int TREE_LIMIT_OF_OTHERS = 8;

  private static final Pattern OPERATION =
      Pattern.compile(
          "curvefs\\.(?:fuse\\.operations|meta\\.requests)\\{operation=(?!.*FORGET)(\\w+)}");

  /**
   * Not shared: Raft entries are counted by server. Tests that count them run first, before there
   * is anything to compact.
   */
  private static Cluster cluster;

  private static Mount mount;

  /** Of the same file system; each directory is new to it when it is listed. */
  private static Mount other;

  @BeforeAll
  static void mount() throws IOException {
    cluster = new Cluster(1);
    cluster.createFileSystem("cost", "--trash", "7d", Cluster.NO_SMALL_WRITES);
    mount = cluster.mount("cost", LONG_TIMEOUTS);
    other =
        cluster.mount(mount.fileSystem(), LONG_TIMEOUTS[0], LONG_TIMEOUTS[1], "open_cache=3600");
    Files.createFile(mount.path("admits-the-session"));
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @FunctionalInterface
  private interface Work {
    void run() throws IOException;
  }

  /** How much the counters of the mount grew by the work. */
  private static double cost(Predicate<String> counters, Work work) throws IOException {
    double before = mount.counted(counters);
    work.run();
    return mount.counted(counters) - before;
  }

  private static Predicate<String> operation(String name) {
    return counter -> counter.equals("curvefs.meta.requests{operation=" + name + "}");
  }

  private static double puts(Work work) throws IOException {
    double before = mount.distinctPuts();
    work.run();
    return mount.distinctPuts() - before;
  }

  private static Predicate<String> s3(String verb) {
    return counter -> counter.equals("curvefs.s3.requests{verb=" + verb + "}");
  }

  @Test
  @Order(1)
  void an_unlink_into_the_trash_is_one_raft_entry() throws IOException {
    Path file = Files.writeString(mount.path("trashed"), "old");
    double entries = ServerCounters.raftEntries(cluster);

    Files.delete(file);

    assertThat(ServerCounters.raftEntries(cluster) - entries).isOne();
    assertThat(cluster.trash("list", "cost").ok().out()).contains("/trashed");
  }

  @Test
  @Order(1)
  void creating_an_empty_file_is_one_request_after_the_lookup_and_one_raft_entry()
      throws IOException {
    double entries = ServerCounters.raftEntries(cluster);
    double requests =
        cost(
            Mount.METADATA
                .and(operation("LOOKUP").negate())
                .and(operation("LIST_DIRECTORY").negate()), // many names looked up at once
            () -> Files.createFile(mount.path("empty")));

    assertThat(requests).isEqualTo(1);
    assertThat(ServerCounters.raftEntries(cluster) - entries).isEqualTo(1);
  }

  /**
   * The six are the journal's creation, its chown (only as root), its removal, and three fsyncs.
   * The margin is for compactions, and for a delegation that lapses on a slow host.
   */
  @OnBuckets("on volumes blocks are reserved too")
  @Test
  @Order(2)
  void a_sqlite_commit_is_six_raft_entries_and_none_of_them_is_for_its_nine_lock_changes()
      throws IOException {
    int commits = 15;
    String connect = "import sqlite3; db = sqlite3.connect('runs.db', isolation_level=None)\n";
    String work =
        """
        db.execute('create table t (step)')
        for step in range(1, %d): db.execute('insert into t values (?)', [step])
        """
            .formatted(commits);
    double entries = ServerCounters.raftEntries(cluster);

    double locks = cost(operation("SET_LOCK"), () -> python(mount, connect + work));

    assertThat(locks).as("four on an idle host").isLessThan(2 * commits);
    assertThat((ServerCounters.raftEntries(cluster) - entries - locks) / commits)
        .isBetween(5.0, 8.0);
    assertThat(python(other, connect + "print(len(db.execute('select * from t').fetchall()))"))
        .isEqualTo(commits - 1 + "\n");
  }

  /**
   * Counts the work on a tree of 4 directories and 64 files, with the default options and just
   * after changes elsewhere. Load can only add requests, because timeouts expire, so the lowest
   * count of several attempts has to be within each limit.
   */
  @OnBuckets("on volumes blocks are reserved too")
  @Test
  @Order(3)
  void a_tree_is_unpacked_read_listed_and_removed_with_few_requests_after_unrelated_changes()
      throws IOException {
    Path local = Files.createDirectory(cluster.directory().resolve("tree-to-pack"));
    Shell.bash(
        local,
        """
        mkdir -p tree/{src,lib,doc} && for f in tree/{.,src,lib,doc}/{1..16}; do echo text > $f; done
        tar cf archive --sort=name tree
        """);
    Map<String, String> steps = new LinkedHashMap<>();
    steps.put("unpack", "tar xf " + local.resolve("archive"));
    steps.put("read", "grep -r text tree");
    steps.put("list", "find tree -size +1M");
    steps.put("remove", "rm -r tree");
    Map<String, Integer> limits = new TreeMap<>();
    for (String line : TREE_LIMITS.split("\n", -1)) {
      String[] words = line.split("[ =]+", -1);
      for (int i = 1; i + 1 < words.length; i += 2) {
        limits.put(words[0] + " " + words[i], Integer.valueOf(words[i + 1]));
      }
    }
    Map<String, Integer> lowest = new TreeMap<>();
    Map<String, Integer> excess = new TreeMap<>();
    Mount usual = cluster.mount(mount.fileSystem());
    try {
      for (int attempt = 0; attempt < 8 && (attempt == 0 || !excess.isEmpty()); attempt++) {
        Path directory = Files.createDirectory(usual.path(attempt + "-attempt"));
        makeUnrelatedChanges(usual);
        for (Map.Entry<String, String> step : steps.entrySet()) {
          Map<String, Integer> before = requestsByType(usual);
          Shell.bash(directory, step.getValue());
          requestsByType(usual)
              .forEach(
                  (type, count) ->
                      lowest.merge(
                          step.getKey() + " " + type,
                          count - before.getOrDefault(type, 0),
                          Math::min));
        }
        excess.clear();
        excess.putAll(lowest);
        excess
            .entrySet()
            .removeIf(
                count ->
                    count.getValue() <= limits.getOrDefault(count.getKey(), TREE_LIMIT_OF_OTHERS));
      }
    } finally {
      usual.unmount();
    }
    assertThat(excess).as("counts above the limits of%n%s", TREE_LIMITS).isEmpty();
    assertThat(lowest)
        .containsEntry("unpack kernel.CREATE", 64)
        .containsEntry("remove rpc.UNLINK", 64);
  }

  /** Both mounts remove directories that they have used heavily, some of them in other groups. */
  private static void makeUnrelatedChanges(Mount usual) {
    String script =
        """
        mkdir unrelated{1..6}
        for i in {1..150}; do for d in unrelated{1..6}; do test -e $d; done; done
        rmdir unrelated{1..6}
        """;
    Shell.bash(usual.root(), script.replace("unrelated", "own"));
    Shell.bash(mount.root(), "mkdir foreign; touch foreign/f; rm -r foreign");
  }

  /** Returns the mount's kernel requests and RPCs so far, and the cluster's Raft entries. */
  private static Map<String, Integer> requestsByType(Mount on) {
    Map<String, Integer> counts = new TreeMap<>();
    counts.put("entries", (int) ServerCounters.raftEntries(cluster));
    on.statistics()
        .forEach(
            (name, count) -> {
              Matcher type = OPERATION.matcher(name);
              if (type.matches() && (Mount.METADATA.test(name) || name.contains(".fuse."))) {
                counts.put(
                    (Mount.METADATA.test(name) ? "rpc." : "kernel.") + type.group(1),
                    count.intValue());
              }
            });
    return counts;
  }

  private static String python(Mount on, String program) {
    return Shell.bash(on.root(), "python3 - <<'END'\n" + program + "\nEND");
  }

  @Test
  void files_created_in_a_new_directory_need_no_lookups() throws IOException {
    Path directory = Files.createDirectory(mount.path("new"));
    AtomicInteger first = new AtomicInteger();
    Await.until( // the metaserver has let the mount rely on what it says
        "a create without a lookup",
        Duration.ofMinutes(2),
        () ->
            cost(
                    Mount.METADATA,
                    () -> Files.createFile(directory.resolve("first" + first.incrementAndGet())))
                == 1);
    assertThat(
            cost(
                Mount.METADATA,
                () -> {
                  for (int i = 0; i < 50; i++) {
                    Files.createFile(directory.resolve("f" + i));
                  }
                }))
        .isEqualTo(50);
  }

  @Test
  void a_stat_of_a_known_path_asks_nobody() throws IOException {
    Path file = Files.createFile(Files.createDirectory(mount.path("d")).resolve("f"));
    Await.until(
        "leases on the path",
        Duration.ofMinutes(2),
        () -> cost(Mount.METADATA, () -> Files.getLastModifiedTime(file)) == 0);

    assertThat(
            cost(
                Mount.METADATA,
                () -> {
                  for (int i = 0; i < 100; i++) {
                    Files.getLastModifiedTime(file);
                  }
                }))
        .isZero();
  }

  @Test
  void reading_a_file_again_that_nobody_changes_asks_nobody() throws IOException {
    Files.writeString(other.path("same"), "as before");
    Await.until( // what has just changed is asked for
        "an open that asks nobody",
        Duration.ofMinutes(2),
        () -> cost(Mount.METADATA, () -> Files.readString(mount.path("same"))) == 0);

    assertThat(
            cost(
                Mount.METADATA,
                () -> {
                  for (int i = 0; i < 100; i++) {
                    Files.readString(mount.path("same"));
                  }
                }))
        .isZero();
  }

  @Test
  void listing_a_directory_costs_one_request_and_the_stats_that_follow_nothing()
      throws IOException {
    makeFiles(200, "small-one");

    assertThat(costOfListing("small-one")).isEqualTo(1);
  }

  @ParameterizedTest
  @ValueSource(strings = {"ls -l", "find . -size +1M", "du -s ."})
  void who_lists_names_with_attributes_has_the_kernel_look_up_none(String command)
      throws IOException {
    String directory = "for " + command.replace('.', '_');
    makeFiles(100, directory);
    Path listed = other.path(directory);
    Files.getLastModifiedTime(listed); // the way there
    double before = other.counted("curvefs.fuse.operations{operation=LOOKUP}");
    Shell.bash(listed, command + " > /dev/null");

    assertThat(other.counted("curvefs.fuse.operations{operation=LOOKUP}") - before)
        .as("of the directory, if the shell was slow to begin")
        .isLessThanOrEqualTo(1);
  }

  @Test
  void looking_at_the_names_of_a_listing_slowly_asks_for_many_at_once() throws IOException {
    makeFiles(300, "slow");
    // The files are too new for a lease, so by default the leader would resolve each name.
    Mount usual = cluster.mount(mount.fileSystem(), "open_cache=1");
    try {
      double before = usual.counted(Mount.METADATA);
      Shell.bash(
          usual.path("slow"),
          """
          python3 - <<END
          import os, time
          for entry in os.scandir("."):
              entry.stat()
              time.sleep(0.007)  # the kernel keeps attributes for a second
          END
          """);

      assertThat(usual.counted(Mount.METADATA) - before).isLessThan(30);
    } finally {
      usual.unmount();
    }
  }

  @Test
  @Tag("long")
  void listing_a_large_directory_costs_its_pages() throws IOException {
    makeFiles(2 * MetadataReader.LIST_PAGE + 100, "large");

    assertThat(costOfListing("large")).isEqualTo(3);
  }

  private static void makeFiles(int count, String directory) throws IOException {
    Shell.bash(
        Files.createDirectory(mount.path(directory)),
        "for part in 1 2 3 4; do (for i in $(seq %d); do : > $part-$i; done) & done; wait"
            .formatted(count / 4));
  }

  @Test
  void listing_subdirectories_of_other_groups_costs_one_request_more_for_each_group()
      throws IOException {
    Path parents = Files.createDirectory(mount.path("parents"));
    for (int i = 0; i < 30; i++) {
      Files.createDirectory(parents.resolve("d" + i));
    }

    assertThat(costOfListing("parents")).isBetween(2.0, 1.0 + 3);
  }

  /** Metadata requests of {@code ls -l} on a mount that has never seen the directory. */
  private static double costOfListing(String directory) throws IOException {
    Path listed = other.path(directory);
    Files.getLastModifiedTime(listed); // the way there
    double before = other.counted(Mount.METADATA);
    Shell.bash(listed, "ls -l --time-style=full-iso . > /dev/null");
    return other.counted(Mount.METADATA) - before;
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void a_small_file_is_one_put_and_one_commit() throws IOException {
    byte[] content = new byte[4 << 20];
    double[] commits = {0};

    assertThat(
            puts(
                () ->
                    commits[0] =
                        cost(operation("COMMIT"), () -> Files.write(mount.path("small"), content))))
        .isEqualTo(1);
    assertThat(commits[0]).isEqualTo(1);
  }

  @OnBuckets("on volumes blocks are reserved too")
  @Test
  @Order(1)
  void a_file_unpacked_by_tar_is_two_requests_and_two_raft_entries_with_all_its_attributes()
      throws IOException {
    Path local = Files.createDirectory(cluster.directory().resolve("to-pack"));
    Shell.bash(
        local,
        "head -c 50000 /dev/zero > f; touch -d @1000000 f; chown 7:8 f; chmod 640 f; tar cf a f");
    double entries = ServerCounters.raftEntries(cluster);
    double requests =
        cost(
            Mount.METADATA.and(operation("LOOKUP").or(operation("LIST_DIRECTORY")).negate()),
            () -> Shell.bash(mount.root(), "tar xf " + local.resolve("a")));

    assertThat(requests).as("a create and a commit").isEqualTo(2);
    assertThat(ServerCounters.raftEntries(cluster) - entries).isEqualTo(2);
    assertThat(Shell.bash(other.root(), "stat -c '%s %u:%g %a %Y' f"))
        .isEqualTo("50000 7:8 640 1000000\n");
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void sixteen_mebibytes_written_in_order_are_four_puts() throws IOException {
    assertThat(
            puts(
                () ->
                    Shell.bash(mount.root(), "dd if=/dev/zero of=big bs=1M count=16 status=none")))
        .isEqualTo(4);
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void a_second_read_needs_no_object_and_a_read_of_a_little_fetches_little() throws IOException {
    Shell.bash(mount.root(), "head -c 24M /dev/urandom > random");
    mount.dropCaches();
    double getsBefore = mount.distinctGets();
    double received =
        cost(
            "curvefs.s3.bytes.received"::equals,
            () -> {
              try (RandomAccessFile file =
                  new RandomAccessFile(mount.path("random").toFile(), "r")) {
                for (int i = 0; i < 6; i++) {
                  file.seek((i * 17 % 24) * (1L << 20) + 12_345);
                  file.read(new byte[4096]);
                }
              }
            });
    assertThat(mount.distinctGets() - getsBefore).isLessThanOrEqualTo(12);
    assertThat(received).isLessThan(6 * 256 << 10);

    Shell.bash(mount.root(), "cat random > /dev/null");
    assertThat(cost(s3("GET"), () -> Shell.bash(mount.root(), "cat random > /dev/null"))).isZero();
  }

  @Test
  void a_write_is_one_request_of_the_kernel() throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(mount.path("privileged").toFile(), "rw")) {
      file.write(1);
      double all =
          cost(
              counter -> counter.startsWith("curvefs.fuse.operations{"),
              () -> {
                for (int i = 0; i < 100; i++) {
                  file.write(i);
                }
              });
      assertThat(all).as("two for each would be 200").isLessThan(150);
    }
  }

  @Test
  void a_write_asks_no_metadata() throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(mount.path("written").toFile(), "rw")) {
      file.write(1);
      assertThat(
              cost(
                  Mount.METADATA,
                  () -> {
                    for (int i = 0; i < 100; i++) {
                      file.write(i);
                    }
                  }))
          .isZero();
    }
  }
}
