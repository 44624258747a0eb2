package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.TreeCommands.quota;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs snapshot diff} and {@code restore} through the kernel. */
@Tag("extended")
@Timeout(300)
class SnapshotRestoreTest {
  /** Prints all that a restore preserves, without the help of {@code snapshot diff}. */
  private static final String DESCRIBE =
"""
{ find . -type d -printf '%p %m %U:%G\\n' -o -printf '%p %y %m %U:%G %n %s %T@ %l\\n'
  find . -type f -size -2M -exec md5sum {} +; } | LC_ALL=C sort | cat -v
find . -print0 | LC_ALL=C sort -z | xargs -0 getfattr -hd -m '^user|posix_acl' -e hex | cat -v
""";

  private static final String UNPRIVILEGED =
      "setpriv --bounding-set=-all --inh-caps=-all " + Checkout.CURVEFS + " snapshot ";

  /** Its kernel caches for longer than the tests run. */
  private static Mount one;

  @BeforeAll
  static void mount() {
    one =
        SharedCluster.get()
            .unmounted(SharedCluster.newFileSystem(), "entry_timeout=600", "attr_timeout=600");
    one.mount();
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one);
  }

  private static Shell.Result snapshot(Object... arguments) {
    return InProcessCommand.curvefs(
        Stream.concat(Stream.of("snapshot"), Stream.of(arguments)).toArray());
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.ok().out());
  }

  /** Builds a tree with a script, and takes its snapshot v1. */
  private static Path tree(String name, String script) {
    Shell.bash(one.root(), "mkdir " + name + "; cd " + name + "; " + script);
    snapshot("create", one.path(name), "v1").ok();
    return one.path(name);
  }

  @Test
  void every_kind_of_change_is_listed_rolled_back_and_saved() {
    Path tree =
        tree(
            "all",
"""
mkdir -p gone/deep to-file kept; mkfifo pipe; ln -s same link
for f in same forged mode xattr to-dir gone/deep/f to-file/f kept/a split twin1; do echo "$f" > $f; done
ln kept/a gone/b; ln split split2; ln same same2; cp -p twin1 twin2
truncate -s 5G huge; echo x >> huge; setfacl -m u:7:rx kept; chmod 750 kept; setfattr -n user.old -v 1 kept
""");
    String original = Shell.bash(tree, DESCRIBE);
    String inodes = Shell.bash(tree, "stat -c %i . kept same");
    Shell.bash(
        tree,
"""
for f in forged huge; do printf X | dd of=$f conv=notrunc status=none; touch -r ../all.snapshots/v1/$f $f; done
rm -r gone to-file to-dir split2; mkdir to-dir new; touch to-file to-dir/f new/$'a\\nb'
chmod 600 mode; setfattr -n user.a -v 1 xattr; ln -sfn mode link; echo other > split2; ln -f twin1 twin2
setfacl -b kept; setfattr -x user.old kept; setfattr -n user.new -v 1 kept; chown 5:6 .
""");
    String changed = Shell.bash(tree, DESCRIBE);
    String diff = snapshot("diff", tree, "v1").ok().out();
    // Whether the twins share their data depends on the version of cp.
    assertThat(diff.lines().filter(line -> !line.equals("M twin2")))
        .containsExactly(
            "P ./",
            "M forged",
            "D gone/",
            "D gone/b",
            "D gone/deep/",
            "D gone/deep/f",
            "M huge",
            "P kept/",
            "M link",
            "P mode",
            "A new/",
            "A new/a\\nb",
            "M split2",
            "D to-dir",
            "A to-dir/",
            "A to-dir/f",
            "D to-file/",
            "A to-file",
            "D to-file/f",
            "P xattr");

    String saved =
        json(snapshot("restore", tree, "v1", "--in-place", "--json")).get("saved_as").asString();

    assertThat(Shell.bash(tree, DESCRIBE)).isEqualTo(original);
    assertThat(Shell.bash(tree, "stat -c %i . kept same")).isEqualTo(inodes);
    assertThat(json(snapshot("diff", tree, "v1", "--json")).get("changes")).isEmpty();
    assertThat(snapshot("diff", tree, "v1", saved).ok().out()).isEqualTo(diff);
    assertThat(snapshot("restore", tree, "v1", "--in-place").ok().out())
        .contains("already matches");
    assertThat(Shell.bash(one.root(), "ls -A all.snapshots").lines()).containsExactly(saved, "v1");

    snapshot("restore", tree, saved, one.path("copy")).ok();
    assertThat(Shell.bash(one.path("copy"), DESCRIBE)).isEqualTo(changed);
    assertThat(Shell.bash(one.root(), "echo more >> copy/same; cat copy/same2 all/same"))
        .isEqualTo("same\nmore\nsame\n");
  }

  @Test
  void a_diff_ignores_compaction_and_runs_on_a_read_only_mount() {
    Path tree =
        tree(
            "compacted",
            "for i in 8 6 4 2 0; do head -c 12288 /dev/urandom | dd of=f bs=4k seek=$i conv=notrunc status=none; done");
    one.awaitSmallWrites();
    String before = InProcessCommand.curvefs("info", tree.resolve("f")).ok().out();
    InProcessCommand.curvefs("compact", "--clones", tree).ok();
    assertThat(InProcessCommand.curvefs("info", tree.resolve("f")).ok().out().lines().count())
        .isLessThan(before.lines().count());
    Shell.bash(tree, "touch $'\\xff\"'");
    Mount readOnly = SharedCluster.get().unmounted(one.fileSystem(), "ro");
    readOnly.mount();
    try {
      JsonNode diff = json(snapshot("diff", readOnly.path("compacted"), "v1", "--json"));
      assertThat(diff.get("changes"))
          .singleElement()
          .satisfies(change -> assertThat(change.get("path").asString()).isEqualTo("\udcff\""));
      assertThat(diff.get("added").asInt()).isOne();
      assertThat(snapshot("restore", readOnly.path("compacted"), "v1", "--in-place").oneLineError())
          .containsIgnoringCase("read-only");
    } finally {
      readOnly.unmount();
    }
  }

  @Test
  void a_rollback_needs_the_callers_permissions_and_room_in_the_quota() {
    Path tree =
        tree(
            "limits",
            "mkdir theirs locked; truncate -s 3M locked/big; chown 5:5 theirs; chmod 555 locked");
    Shell.bash(tree, "rm locked/big; mkdir new; touch theirs/secret new/f; chmod 555 new");
    String changed = Shell.bash(tree, DESCRIBE);
    assertThat(Shell.tryBash(tree, UNPRIVILEGED + "restore . v1 --in-place").oneLineError())
        .contains("theirs/secret: no permission", "nothing was restored");
    quota("set", one, "/limits", "--bytes", "2M").ok();
    assertThat(snapshot("restore", tree, "v1", "--in-place").oneLineError())
        .contains("quota of 2097152");
    assertThat(Shell.bash(tree, DESCRIBE)).isEqualTo(changed);

    Shell.Result diff = Shell.tryBash(tree, "chmod 700 theirs; " + UNPRIVILEGED + "diff . v1");
    assertThat(diff.exit()).isOne();
    assertThat(diff.out()).contains("D locked/big").doesNotContain("secret");

    quota("set", one, "/limits", "--bytes", "4M").ok();
    Shell.bash(
        tree, "chmod 755 theirs; rm theirs/secret; " + UNPRIVILEGED + "restore . v1 --in-place");
    assertThat(snapshot("diff", tree, "v1").ok().out()).isEmpty();
    assertThat(Shell.bash(one.root(), "ls -A limits.snapshots")).hasLineCount(2);
  }

  @Test
  void nested_snapshots_survive_and_a_deleted_tree_comes_back() {
    Path tree = tree("outer", "mkdir inner; echo 1 > inner/f");
    Shell.bash(tree, "echo 2 > inner/f");
    snapshot("create", tree.resolve("inner"), "nested").ok();
    snapshot("restore", tree, "v1", "--in-place").ok();
    assertThat(Shell.bash(tree, "cat inner/f inner.snapshots/nested/f")).isEqualTo("1\n2\n");
    Shell.bash(tree, "mkdir new; mv inner.snapshots new");
    assertThat(snapshot("restore", tree, "v1", "--in-place").oneLineError())
        .contains("would remove this snapshot");

    assertThat(snapshot("restore", tree, "v1").oneLineError()).contains("--in-place");
    assertThat(snapshot("restore", tree, "v1", tree).oneLineError()).contains("already exists");
    assertThat(snapshot("diff", tree, "v2").oneLineError()).contains("has no snapshot 'v2'");
    Shell.bash(one.root(), "mv outer moved");
    snapshot("restore", tree, "v1", "--in-place").ok();
    assertThat(tree.resolve("inner/f")).hasContent("1");
  }

  @Test
  @Tag("long")
  void a_rerun_finishes_the_rollback_of_a_mounts_root_after_a_crash() throws Exception {
    Shell.bash(one.root(), "mkdir volume");
    Mount pod = SharedCluster.get().unmounted(one.fileSystem(), "subdir=/volume");
    pod.mount();
    try {
      Shell.bash(pod.root(), "mkdir {100..199}; touch {100..199}/f");
      snapshot("create", pod.root(), "v1").ok();
      Shell.bash(pod.root(), "rm */f");
      long worker = pod.pid();
      CompletableFuture<Shell.Result> first =
          CompletableFuture.supplyAsync(
              () -> snapshot("restore", pod.root(), "v1", "--in-place", "--threads", 1));
      Shell.bash(
          pod.root(),
          "until compgen -G '*/f' || ((SECONDS > 240)); do sleep 0.01; done; kill -9 " + worker);
      assertThat(first.get().err()).contains("may be partly rolled back");
      pod.awaitServing();

      snapshot("restore", pod.root(), "v1", "--in-place").ok();

      assertThat(Shell.bash(one.root(), "ls volume/*/f")).hasLineCount(100);
      assertThat(snapshot("diff", pod.root(), "v1").ok().out()).isEmpty();
      assertThat(Shell.bash(pod.root(), "ls -A .snapshots"))
          .doesNotContain(".curvefs-")
          .containsOnlyOnce(".replaced");
    } finally {
      pod.unmount();
    }
  }

  @Test
  void a_user_restores_foreign_files_as_their_own_and_only_once() {
    Shell.bash(one.root(), "mkdir -m 2775 team; chgrp 2000 team");
    Path tree =
        tree(
            "team/data",
            "chmod 2775 .; echo 1 | tee mine theirs same; chown 1000 mine; chmod 6755 *");
    Shell.bash(tree, "rm mine theirs");
    // The capability only lets the user reach the build and the mount.
    String restore =
        "setpriv --reuid 1000 --regid 1000 --groups 2000 --inh-caps +dac_read_search"
            + " --ambient-caps +dac_read_search --securebits +no_setuid_fixup "
            + Checkout.CURVEFS
            + " snapshot restore . v1 --in-place 2>&1";
    assertThat(Shell.bash(tree, restore)).contains("owner or group of 1 inodes", "2 changes");
    assertThat(Shell.bash(tree, "stat -c '%n %a %u:%g' *").lines())
        .containsExactly("mine 6755 1000:2000", "same 6755 0:2000", "theirs 755 1000:2000");
    assertThat(Shell.bash(tree, restore)).contains("already matches");
  }

  @Test
  void another_users_snapshot_directory_in_a_sticky_parent_is_not_restored() {
    Shell.bash(one.root(), "mkdir -m 1777 scratch");
    Path tree = tree("scratch/data", "touch file");
    Path copy = one.path("scratch/copy");
    Shell.bash(tree, "chown 1000 ../data.snapshots");
    assertThat(snapshot("restore", tree, "v1", copy).oneLineError())
        .contains("belongs to uid 1000");
    assertThat(copy).doesNotExist();
    Shell.bash(tree, "chown 1000 .");
    snapshot("restore", tree, "v1", copy).ok();
  }

  /** Every write has new bytes, and some keep the size and the modification time. */
  private static String randomChanges(Random random) {
    List<String> changes =
        List.of(
            "mkdir -p $a",
            "mkdir -p $(dirname $a) && echo $n > $a",
            "mkdir -p $(dirname $a) && echo $n >> $a",
            "[ -f $a ] && t=$(stat -c %y $a) && echo $n 1<> $a && touch -d \"$t\" $a",
            "rm -r $a",
            "mv -T $a $b",
            "ln -fT $a $b",
            "chmod 7$((n % 8))0 $a");
    Supplier<String> path =
        () ->
            random
                .ints(1 + random.nextInt(3), 0, 3)
                .mapToObj(Integer::toString)
                .collect(Collectors.joining("/"));
    StringBuilder script = new StringBuilder();
    for (int i = 0; i < 40; i++) {
      script.append(
          "a=%s b=%s n=%d; %s || true; "
              .formatted(
                  path.get(),
                  path.get(),
                  random.nextInt(100_000_000, 999_999_999),
                  changes.get(random.nextInt(changes.size()))));
    }
    return script.toString();
  }

  /** Returns the bytes of each file; directories end with a slash and have none. */
  private static Map<String, String> contents(Path tree) throws IOException {
    Map<String, String> contents = new HashMap<>();
    try (Stream<Path> paths = Files.walk(tree)) {
      for (Path path : paths.toList()) {
        boolean isFile = Files.isRegularFile(path);
        contents.put(
            tree.relativize(path) + (isFile ? "" : "/"), isFile ? Files.readString(path) : "");
      }
    }
    return contents;
  }

  @Test
  @Tag("long")
  void after_random_changes_a_diff_matches_the_bytes_and_a_rollback_gives_the_snapshot()
      throws IOException {
    for (long seed : TestSeed.range(2)) {
      Random random = new Random(seed);
      Path tree = tree("random" + seed, randomChanges(random));
      String original = Shell.bash(tree, DESCRIBE);
      Map<String, String> before = contents(tree);
      for (int round = 0; round < 2; round++) {
        Shell.bash(tree, randomChanges(random));
        Map<String, String> after = contents(tree);
        List<String> expected = new ArrayList<>();
        before.forEach(
            (path, bytes) -> {
              String now = after.remove(path);
              if (!bytes.equals(now)) {
                expected.add((now == null ? "D " : "M ") + path);
              }
            });
        after.keySet().forEach(path -> expected.add("A " + path));
        assertThat(
                snapshot("diff", tree, "v1")
                    .ok()
                    .out()
                    .lines()
                    .filter(line -> !line.startsWith("P ")))
            .containsExactlyInAnyOrderElementsOf(expected);

        assertThat(json(snapshot("restore", tree, "v1", "--in-place", "--json")).has("kept_in"))
            .isFalse();
        assertThat(Shell.bash(tree, DESCRIBE)).isEqualTo(original);
      }
    }
  }
}
