package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.TreeCommands.cloneTree;
import static io.curvefs.e2e.fixture.TreeCommands.quota;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.clone.PerFileClone;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs clone} and cp(1) in a bucket. Each test has a directory of its own. */
@Timeout(300)
@Tag("extended")
class CloneTest {
  private static final Duration GONE_MAX = Duration.ofSeconds(90);

  /** Requests to the bucket, and bytes through the kernel: a cache may spare the former. */
  private static final Predicate<String> MOVED =
      Pattern.compile(
              "curvefs\\.s3\\.requests\\{verb=(GET|PUT)}|curvefs\\.fuse\\.bytes\\.(read|written)")
          .asMatchPredicate();

  /** All that is to be kept of the tree in the working directory. */
  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find . -printf '%p %y %m %U %G %n %T@ %l\\n' | sort
      find . -type c -exec stat -c '%n %t %T' {} +
      find . -type f -print0 | sort -z | xargs -0 md5sum
      find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
      """;

  private static Cluster cluster;
  private static Mount one;
  private static Mount other;
  private static String uuid;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    one = cluster.unmounted(SharedCluster.newFileSystem(Storage.BUCKET));
    other = cluster.unmounted(one.fileSystem());
    Mount.mountAll(one, other);
    uuid =
        JsonMapper.shared()
            .readTree(cluster.fs("info", one.fileSystem(), "--json").ok().out())
            .at("/uuid")
            .asString();
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one, other);
  }

  private static Set<Path> objects() {
    return cluster.objects().stream()
        .filter(object -> object.toString().contains(uuid + "/data/"))
        .collect(Collectors.toSet());
  }

  /** The objects that a script has made. */
  private static Set<Path> made(String script) {
    one.awaitUploads();
    Set<Path> before = objects();
    Shell.bash(one.root(), script);
    one.awaitUploads();
    Set<Path> made = new HashSet<>(objects());
    made.removeAll(before);
    assertThat(made).isNotEmpty();
    return made;
  }

  private static void awaitGone(Set<Path> gone) {
    Await.until("the end of objects", GONE_MAX, () -> objects().stream().noneMatch(gone::contains));
  }

  /** The worker is stopped, so that both requests are sent before either has a reply. */
  @Test
  void copy_file_range_still_shares_data_if_a_mounts_first_calls_were_concurrent() {
    Shell.bash(one.root(), "mkdir first; head -c 1M /dev/urandom > first/source");
    Mount fresh = cluster.mount(one.fileSystem());
    Shell.bash(
        fresh.path("first"),
        """
        python3 - %d <<'END'
        import ctypes, os, signal, sys, threading
        source, worker = os.open('source', os.O_RDONLY), int(sys.argv[1])
        copies = [os.open(name, os.O_WRONLY | os.O_CREAT) for name in 'abc']
        def clone(copy):
            assert ctypes.CDLL(None).copy_file_range(source, ctypes.byref(ctypes.c_long(0)), copy, None, 1 << 20, 0) == 1 << 20
        threads = [threading.Thread(target=clone, args=(copy,)) for copy in copies[:2]]
        os.kill(worker, signal.SIGSTOP)
        for thread in threads:
            thread.start()
            thread.join(0.5)
        os.kill(worker, signal.SIGCONT)
        for thread in threads:
            thread.join()
        clone(copies[2])
        END
        """
            .formatted(fresh.pid()));

    assertThat(fresh.counted(MOVED)).isZero();
    fresh.unmount();
    Shell.bash(one.path("first"), "for copy in a b c; do cmp source $copy; done");
  }

  @Test
  void a_clone_is_like_its_original_in_everything_and_moves_no_byte() {
    Shell.bash(
        one.root(),
        """
        mkdir -p all/src/{a/b,empty,$'d\\xe9\\n'}; setfacl -d -m u:77:rwx all; cd all/src
        head -c 5M /dev/urandom > a/big; ln a/big a/b/again; ln a/big big
        echo odd > $'d\\xe9\\n/gbk\\xd6\\xd0'; touch nothing
        echo begin > sparse; truncate -s 130M sparse; echo end >> sparse
        ln -s $'no//where\\xff/' link; chown -h 7:8 link; mkfifo -m 640 pipe; mknod null c 1 3
        echo run > tool; chown 5:6 tool; chmod 6751 tool; setcap cap_net_raw+ep tool
        echo read > fixed; setfattr -n $'user.\\xe9' -v 0x00ff fixed; setfattr -n user.none fixed
        setfacl -m u:9:r fixed; chmod 440 fixed
        setfacl -d -m g:9:rx a; chmod 2555 a/b; chmod 1777 empty; chmod 666 nothing
        touch -h -d '1999-01-02 03:04:05.123456789' link a fixed; touch -d 1960-01-01 pipe
        """);
    double moved = one.counted(MOVED);

    assertThat(cloneTree(one.path("all/src"), one.path("all/dst")).ok().out())
        .startsWith("cloned 6 files (135.0 MiB), 5 directories and 5 links or special files");
    cloneTree(one.path("all/src/tool"), one.path("all/tool")).ok();

    assertThat(one.counted(MOVED)).isEqualTo(moved);
    assertThat(Shell.bash(other.path("all/dst"), DESCRIBE))
        .contains("posix_acl_default", "security.capability")
        .isEqualTo(Shell.bash(other.path("all/src"), DESCRIBE));
    assertThat(Shell.bash(other.path("all"), "stat -c '%a %u' tool; getfacl -s tool; cat tool"))
        .isEqualTo("6751 5\nrun\n");
  }

  @Test
  void plain_cp_moves_no_byte_and_either_side_changes_alone(@TempDir Path local) {
    Shell.bash(local, "head -c 9M /dev/urandom > a; cp a b; cp a c");
    Shell.bash(one.root(), "mkdir -p cp/{x,y,z}; cp %s/a cp/x/a".formatted(local));
    double moved = one.counted(MOVED);
    Shell.bash(one.root(), "cp cp/x/a cp/y/b; cp cp/y/b cp/z/c");
    assertThat(one.counted(MOVED)).isEqualTo(moved);

    String change =
        """
        a=$(find . -name a) b=$(find . -name b) c=$(find . -name c)
        head -c 4M /dev/zero | tr '\\0' A | dd of=$a conv=notrunc status=none
        echo B | dd of=$b bs=1 seek=5000000 conv=notrunc status=none; echo more >> $b
        truncate -s 1000001 $c; truncate -s 6M $c
        """;
    Shell.bash(local, change);
    Shell.bash(other.path("cp"), change);
    Shell.bash(
        one.path("cp"),
        "cmp x/a %s/a; cmp z/c %1$s/c; rm x/a z/c; cmp y/b %1$s/b".formatted(local));
  }

  @Test
  void objects_stay_until_their_last_user_is_gone_in_whatever_raft_group() {
    Set<Path> shared = made("mkdir -p last/0; head -c 5M /dev/urandom > last/0/f");
    String sum = Shell.bash(one.root(), "md5sum < last/0/f");
    Shell.bash(one.path("last"), "for i in $(seq 12); do mkdir $i; cp $((i - 1))/f $i; done");
    assertThat(
            Shell.bash(
                    one.path("last"),
                    "for f in */f; do echo $(($(stat -c %i $f) >> 36)); done | sort -u")
                .lines())
        .as("partitions")
        .hasSizeGreaterThan(3);

    // Objects of their own show when the garbage of each of the others has been looked at.
    Set<Path> own = made("for i in $(seq 0 11); do echo $i >> last/$i/f; done");
    Shell.bash(one.path("last"), ": > 0/f; truncate -s 0 1/f; rm -r $(seq 2 11)");
    awaitGone(own);
    assertThat(objects()).containsAll(shared);
    assertThat(Shell.bash(other.root(), "md5sum < last/12/f")).isEqualTo(sum);

    Shell.bash(other.root(), "rm last/12/f");
    awaitGone(shared);
  }

  @Test
  void a_clone_resumes_after_its_command_is_interrupted_and_after_its_mount_is_killed() {
    Shell.bash(
        one.root(),
        """
        mkdir -p kill/src/0; cd kill/src; echo same > 0/f; mkdir 0/{a,b,c,d,e,f,g}.d
        """);
    for (int level = 1; level <= 4; level++) { // doubles the tree
      cloneTree(one.path("kill/src"), one.path("kill/half")).ok();
      Shell.bash(one.path("kill"), "mv half src/" + level);
    }
    Mount killed = cluster.mount(one.fileSystem());
    // The mount is paused at the first entry, so that the signal arrives before the clone ends.
    String script =
        """
        %s clone --threads 1 %s/kill/src %2$s/kill/dst &
        until [ -n "$(ls %2$s/kill/dst 2> /dev/null)" ] || ! kill -0 $!; do :; done
        kill -STOP %d; kill -TERM $!
        until grep -qs '(cancel) [SD]' /proc/$!/task/*/stat || ! kill -0 $!; do sleep 0.01; done
        kill -CONT %3$d; wait $!
        """;
    Shell.Result interrupted =
        Shell.tryBash(
            Path.of("/"), script.formatted(Checkout.CURVEFS, killed.root(), killed.pid()));
    assertThat(interrupted.exit()).isEqualTo(128 + 15);
    assertThat(interrupted.err()).contains("interrupted", "kill/dst is incomplete", "resume");

    script =
        """
        count() { getfattr --only-values -n curvefs.stats %2$s | grep operation=CREATE_BATCH; }
        before=$(count)
        %1$s clone --threads 1 %2$s/kill/src %2$s/kill/dst &
        until [ "$(count)" != "$before" ] || ! kill -0 $!; do :; done
        kill -9 %3$d %4$d; wait $!
        """;
    Shell.Result cut =
        Shell.tryBash(
            Path.of("/"),
            script.formatted(
                Checkout.CURVEFS, killed.root(), killed.supervisor().pid(), killed.pid()));
    Shell.run("umount", "-l", killed.root()).ok();
    assertThat(cut.exit()).isOne();
    assertThat(cut.err()).contains("kill/dst is incomplete");

    assertThat(cloneTree(one.path("kill/src"), one.path("kill/dst")).ok().out())
        .startsWith("cloned 16 files (80 B), 144 directories");
    assertThat(Shell.bash(other.path("kill/dst"), DESCRIBE))
        .isEqualTo(Shell.bash(other.path("kill/src"), DESCRIBE));
    assertThat(cloneTree(one.path("kill/src"), one.path("kill/dst")).oneLineError())
        .contains("already exists");
  }

  @Test
  void the_mount_uses_the_groups_of_the_caller_and_skips_other_mounts() {
    Shell.bash(
        one.root(),
        """
        mkdir -p groups/src/covered; cd groups/src; touch ours theirs covered/hidden
        chown 5:6 ours; chown 5:7 theirs; chmod 640 ours theirs
        """);
    String script =
        """
        mount -t tmpfs none groups/src/covered
        setpriv --groups 6 --bounding-set=-all --inh-caps=-all %s clone groups/src groups/dst
        """;

    Shell.Result result =
        Shell.inMountNamespace("cd " + one.root() + "; " + script.formatted(Checkout.CURVEFS), one);

    assertThat(result.err())
        .contains("theirs: permission denied", "covered: another file system is mounted there");
    assertThat(Shell.bash(one.path("groups/dst"), "stat -c '%n %g' *")).isEqualTo("ours 6\n");
  }

  @Test
  void a_file_that_is_open_for_writing_is_cloned_with_what_was_written() throws IOException {
    Files.createDirectory(one.path("open"));
    try (var out = Files.newOutputStream(one.path("open/f"))) {
      out.write(new byte[] {'a', 'b'});
      double written = one.counted("curvefs.fuse.bytes.written");
      cloneTree(one.path("open/f"), one.path("open/g")).ok();
      assertThat(one.counted("curvefs.fuse.bytes.written")).isEqualTo(written);
      out.write('c');
    }
    assertThat(Shell.bash(other.path("open"), "cat f g")).isEqualTo("abcab");
  }

  @Test
  void who_may_neither_read_all_nor_give_owners_gets_the_rest_without_setuid() {
    Shell.bash(
        one.root(),
        "mkdir -p rights/src; cd rights/src; echo > secret; echo run > tool; chown 5:6 *; chmod 600"
            + " secret; chmod 6775 tool");

    Shell.Result result =
        Shell.run(
            "setpriv",
            "--bounding-set=-all",
            "--inh-caps=-all",
            Checkout.CURVEFS,
            "clone",
            one.path("rights/src"),
            one.path("rights/dst"));

    assertThat(result.exit()).isOne();
    assertThat(result.err()).contains("secret: permission denied", "owner or group of 1 inodes");
    assertThat(result.out()).contains("cloned 1 files", "1 skipped");
    assertThat(Shell.bash(one.path("rights/dst"), "stat -c '%n %a %u' *"))
        .isEqualTo("tool 755 0\n");
  }

  @Test
  void the_per_file_clone_makes_the_same_tree() throws IOException {
    Shell.bash(
        one.root(), "mkdir -p older/d; echo x > older/d/f; ln older/d/f older/g; ln -s g older/l");

    assertThat(new PerFileClone(one.path("older"), one.path("older2"), 2).run(false)).isZero();

    String list = "cd %s; find . -printf '%%p %%y %%m %%n %%T@\\n' | sort; cat l";
    assertThat(Shell.bash(one.root(), list.formatted("older2")))
        .isEqualTo(Shell.bash(one.root(), list.formatted("older")));
  }

  @Test
  void a_clone_counts_in_full_for_a_quota() {
    Shell.bash(one.root(), "mkdir -p held/{src,to}; truncate -s 2M held/src/f");
    quota("set", one, "/held/to", "--bytes", "3M").ok();
    one.dropCaches();

    cloneTree(one.path("held/src"), one.path("held/to/1")).ok();
    assertThat(cloneTree(one.path("held/src"), one.path("held/to/2")).oneLineError())
        .contains("Disk quota exceeded", "incomplete");
  }

  @Test
  void what_cannot_be_cloned_is_refused_before_anything_is_made(@TempDir Path local) {
    Shell.bash(one.root(), "mkdir -p no/src/d; ln -s src/d no/link");
    Path source = one.path("no/src");
    assertThat(cloneTree(source, one.path("no/link")).oneLineError()).contains("already exists");
    assertThat(cloneTree(source, one.path("no/link/x")).oneLineError()).contains("is inside");
    assertThat(cloneTree(source, one.path("no/x/y")).oneLineError()).contains("does not exist");
    assertThat(cloneTree(one.path("no/x"), one.path("no/y")).oneLineError())
        .contains("does not exist");
    assertThat(cloneTree(source, other.path("no/x")).oneLineError())
        .contains("not in the same mount");
    assertThat(cloneTree(source, local.resolve("x")).oneLineError())
        .contains("not in the same mount");
    Shell.bash(local, "touch f");
    assertThat(cloneTree(local.resolve("f"), local.resolve("g")).oneLineError())
        .contains("not in a CurveFS mount");
    assertThat(Shell.bash(one.path("no"), "find . | sort | xargs"))
        .isEqualTo(". ./link ./src ./src/d\n");

    Mount volume = cluster.mount(SharedCluster.newFileSystem(Storage.VOLUME));
    Shell.bash(volume.root(), "echo bytes > f; cp f g; cmp f g");
    assertThat(cloneTree(volume.path("f"), volume.path("h")).oneLineError()).contains("on volumes");
    volume.unmount();
  }
}
