package io.curvefs.e2e.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.TreeCommands;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs copy}. Each test has a destination of its own. */
@Timeout(300)
@Tag("extended")
class CopyTest {
  private static final Duration WAIT_MAX = Duration.ofSeconds(60);

  /** All that is to be kept of the tree in the working directory. */
  private static final String DESCRIBE =
      """
      export LC_ALL=C
      find . -printf '%p %y %m %U %G %n %T@ %l\\n' | sort | cat -v
      find . -type c -exec stat -c '%n %t %T' {} +
      find . -type f -print0 | sort -z | xargs -0 cksum | cat -v
      """;

  private static final Map<Storage, Mount> MOUNTS = new EnumMap<>(Storage.class);
  private static Cluster cluster;
  private static Mount mount;

  @TempDir Path local;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    // The long timeouts expose any entry that the job fails to invalidate in the kernel.
    String options = "attr_timeout=600,entry_timeout=600";
    mount = cluster.mount(SharedCluster.newFileSystem(Storage.BUCKET), options);
    MOUNTS.put(Storage.BUCKET, mount);
    MOUNTS.put(
        Storage.VOLUME,
        cluster.mount(
            SharedCluster.newFileSystem(Storage.VOLUME), options + ",negative_timeout=600"));
  }

  @AfterAll
  static void unmount() {
    MOUNTS.values().forEach(Mount::unmount);
  }

  private static Shell.Result copy(Object... arguments) {
    Object[] command = new Object[arguments.length + 1];
    command[0] = "copy";
    System.arraycopy(arguments, 0, command, 1, arguments.length);
    return InProcessCommand.curvefs(command);
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.out());
  }

  private static String describe(Path tree) {
    return Shell.bash(tree, DESCRIBE);
  }

  @ParameterizedTest
  @EnumSource
  void a_directory_and_its_archive_are_copied_exactly_and_only_once(Storage storage) {
    Shell.bash(
        local,
        """
        mkdir -p src/{a/b,empty,$'d\\xe9\\n'}; cd src
        head -c 5M /dev/urandom > a/big; ln a/big a/b/again; ln a/big big
        echo odd > $'d\\xe9\\n/gbk\\xd6\\xd0'; touch nothing
        echo begin > sparse; truncate -s 6M sparse; echo end >> sparse; truncate -s 9M sparse
        truncate -s 2M hole
        ln -s $'/no//where\\xff/' link; chown -h 7:8 link; mkfifo -m 640 pipe; mknod null c 1 3
        echo run > tool; chown 5:6 tool; chmod 6751 tool; chown 3:4 a; chmod 2555 a; chmod 1777 empty
        touch -h -d '1999-01-02 03:04:05.123456789' link a tool; touch -d 1960-01-01 pipe
        chmod 750 .; tar czSf ../src.tgz --format=pax .
        """);
    for (String name : new String[] {"src", "src.tgz"}) {
      Path source = local.resolve(name);
      Path copy = MOUNTS.get(storage).path("exact/" + name);

      JsonNode first = json(copy(source, copy, "--json").ok());
      JsonNode second = json(copy(source, copy, "--json").ok());

      assertThat(describe(copy)).isEqualTo(describe(local.resolve("src")));
      assertThat(Long.parseLong(Shell.bash(copy, "stat -c %b sparse").strip())).isLessThan(1000);
      assertThat(first.get("files").asInt()).isEqualTo(6);
      assertThat(first.get("complete").asBoolean()).isTrue();
      int sparse = name.equals("src") ? 0 : 2; // those of an archive are replaced, not compared
      assertThat(second.get("files").asInt()).isEqualTo(sparse);
      assertThat(second.get("entries_unchanged").asInt()).isEqualTo(11 - sparse);
      assertThat(copy("--check", source, copy).ok().out()).contains("no differences");
    }
  }

  @Test
  void a_small_file_costs_one_put_and_a_fraction_of_a_request() {
    Shell.bash(
        local, "mkdir -p src/d; for i in {1..300}; do echo $i > src/$i; echo > src/d/$i; done");
    double puts = mount.distinctPuts();
    double requests = mount.counted(Mount.METADATA);

    copy(local.resolve("src"), mount.path("cost")).ok();

    assertThat(mount.distinctPuts() - puts).isEqualTo(600);
    assertThat(mount.counted(Mount.METADATA) - requests).isLessThan(100);
    Mount other = cluster.mount(mount.fileSystem());
    try {
      assertThat(describe(other.path("cost"))).isEqualTo(describe(local.resolve("src")));
    } finally {
      other.unmount();
    }
  }

  private static double walkingCalls() {
    return mount.counted(
        name -> name.matches("curvefs.fuse.operations\\{operation=(lookup|getattr|readdir).*"));
  }

  @Test
  void a_pass_reads_the_destination_once_in_pages_and_visits_only_what_differs() {
    Shell.bash(local, "mkdir a b c; touch {a,b}/{1..1500} b/$'\\xff' c/1; ln -s 1 a/link");
    Shell.bash(local, "touch -d 2020-01-01 a/700");
    Path copy = mount.path("pass");
    copy(local, copy).ok();
    double calls = walkingCalls();
    double requests = mount.counted(Mount.METADATA);

    assertThat(copy("--delete", local, copy).ok().out()).contains("3003 unchanged");

    assertThat(walkingCalls() - calls).isLessThan(15);
    int pages = 1 + 2 + 2 + 1;
    assertThat(mount.counted(Mount.METADATA) - requests).isBetween(1.0 * pages, 2.0 * pages - 1);

    Shell.bash(local, "echo new | tee a/700 b/new; rm c/1");
    assertThat(copy("--delete", local, copy).ok().out()).contains("3001 unchanged; 1 removed");

    assertThat(walkingCalls() - calls).isLessThan(65);
    assertThat(mount.counted(Mount.METADATA) - requests).isLessThan(75);
    assertThat(describe(copy)).isEqualTo(describe(local));
  }

  @Test
  void a_copy_of_a_few_entries_does_not_list_all_of_a_large_destination() {
    Shell.bash(local, "mkdir -p many few/z; touch many/{1..4000} few/{y,z/{1..300}}");
    Path copy = mount.path("large");
    copy(local.resolve("many"), copy).ok();
    copy(local.resolve("few"), copy).ok();
    Shell.bash(local, "echo new > few/y");
    double calls = walkingCalls();
    double requests = mount.counted(Mount.METADATA);

    assertThat(copy(local.resolve("few"), copy).ok().out()).contains("1 files", "300 unchanged");

    assertThat(mount.counted(Mount.METADATA) - requests).isLessThan(25);
    assertThat(walkingCalls() - calls).isLessThan(25);
    assertThat(copy.resolve("y")).hasContent("new");
  }

  @Test
  void a_pass_reports_a_mount_point_although_the_mount_cannot_see_the_command() throws Exception {
    Shell.bash(local, "mkdir -p d/covered; touch d/covered/f d/other");
    Path root = Files.createDirectory(cluster.directory().resolve("copy-namespaced"));
    String script = "exec unshare --pid --kill-child %s %s/%s %s --foreground -o cache_size=0";
    String address = cluster.addresses();
    Process namespaced =
        Checkout.process(
                List.of(
                    "bash",
                    "-c",
                    script.formatted(Checkout.MOUNT, address, mount.fileSystem(), root)))
            .redirectErrorStream(true)
            .redirectOutput(root.resolveSibling("copy-namespaced.log").toFile())
            .start();
    try {
      Await.until("the mount", WAIT_MAX, () -> Shell.run("mountpoint", root).exit() == 0);
      Path copy = root.resolve("covered");
      copy(local, copy).ok();
      Shell.run("mount", "-t", "tmpfs", "none", copy.resolve("d/covered")).ok();

      Shell.Result pass = copy(local, copy);

      assertThat(pass.err()).contains("d/covered: another file system is mounted there");
      assertThat(pass.out()).contains("; 1 unchanged");
    } finally {
      Shell.run("umount", "--lazy", root);
      namespaced.destroyForcibly().waitFor();
    }
  }

  @Test
  void a_dry_run_counts_entries_as_the_copy_does() {
    Shell.bash(local, "mkdir d; touch empty; echo 1 > data; ln data second; ln -s data link");
    String counts = " 2 files (2 B), 1 directories and 2 links or special files";

    assertThat(copy("--dry-run", local, mount.path("counted")).ok().out()).contains(counts);
    assertThat(copy(local, mount.path("counted")).ok().out()).contains(counts);
  }

  @Test
  void a_pass_does_not_visit_the_files_whose_owner_the_user_cannot_preserve() {
    Shell.bash(local, "mkdir d; touch d/{1..300}; chmod 755 .; chown -R 5:6 d");
    String pass =
        "setpriv --bounding-set=-all --inh-caps=-all %s copy --delete . %s"
            .formatted(Checkout.CURVEFS, mount.path("unowned"));
    Shell.bash(local, pass);
    double calls = walkingCalls();

    assertThat(Shell.bash(local, pass)).contains("300 unchanged");

    assertThat(walkingCalls() - calls).isLessThan(15);
  }

  @Test
  void a_pass_finds_each_kind_of_change_among_unchanged_entries_of_any_page() {
    Shell.bash(
        local,
        """
        mkdir -p many deep/{mode,time,attribute,acl}/below; touch many/{1000..2200}
        for f in mode owner acl attribute first; do echo $f > deep/$f.file; done; ln -s a deep/link
        """);
    Path copy = mount.path("kinds");
    copy(local, copy).ok();
    Shell.bash(
        copy,
        "touch many/{0,2023x,2024x,z} many/1700.{1..1100}; touch -r %s/many many".formatted(local));
    Shell.bash(
        local,
        """
        cd deep; chmod 700 mode mode.file; chown 5:6 owner.file; touch -d 2001-01-01 time
        setfacl -m u:7:rx acl acl.file; setfattr -n user.a -v 1 attribute attribute.file
        ln first.file mode/below/second; ln -s b new; touch -h -r link new; mv new link
        cd ../many; rm 1000 2023 2024 2200; chmod 600 1001 2026 2027 2199
        """);

    assertThat(copy("--delete", local, copy).ok().out()).contains("1202 unchanged; 1108 removed");

    assertThat(describe(copy)).isEqualTo(describe(local));
    copy("--check", local, copy).ok();
  }

  @Test
  void a_pass_updates_a_filtered_directory_only_if_it_holds_an_accepted_file() {
    Shell.bash(local, "mkdir -p with/sub without; touch with/sub/1.jpg without/1.txt");
    Path copy = mount.path("withheld");
    copy(local, copy).ok();
    Shell.bash(local, "chmod 700 with without");

    assertThat(copy("--include=*.jpg", local, copy).ok().out()).contains("; 1 unchanged");

    assertThat(Shell.bash(copy, "stat -c %a with without").lines()).containsExactly("700", "755");
  }

  @Test
  void a_pass_sees_what_a_job_has_written_to_a_file_that_is_still_open() throws IOException {
    Shell.bash(local, "echo old > log; touch -d 2020-01-01 log");
    Path copy = mount.path("open");
    copy(local, copy).ok();

    try (OutputStream log = Files.newOutputStream(copy.resolve("log"), StandardOpenOption.WRITE)) {
      log.write('n');
      assertThat(copy(local, copy).err()).contains("log: the destination's is newer");
    }
  }

  @ParameterizedTest
  @EnumSource
  void the_check_finds_each_difference_and_a_rerun_repairs_it(Storage storage) {
    Shell.bash(
        local,
        """
        mkdir src; cd src; for f in same short mode gone flipped; do echo $f > $f; done
        ln same linked; ln -s same link; head -c 3M /dev/zero > large
        """);
    Path source = local.resolve("src");
    Path copy = MOUNTS.get(storage).path("repair");
    copy(source, copy).ok();
    Shell.bash(
        copy,
        """
        truncate -s 2 short; chmod 600 mode; rm gone linked; cp -p same linked; ln -sf x link
        echo Flipped > flipped; printf x | dd of=large bs=1 seek=2000000 conv=notrunc status=none
        for f in flipped large; do touch -r %s/$f $f; done; echo mine > extra
        """
            .formatted(source));

    Shell.Result check = copy("--check", source, copy);
    assertThat(check.exit()).isOne();
    assertThat(check.err())
        .contains(
            "short: the size is 2 instead of 6",
            "mode: the mode is 600",
            "gone: missing",
            "the hard link differs",
            "link: the target differs",
            "flipped: the content differs at byte 0",
            "large: the content differs at byte 2000000",
            "extra: only in the destination");
    assertThat(copy("--check", "--trust-times", source, copy).err())
        .contains("short: the size", "extra: only")
        .doesNotContain("content");
    assertThat(copy(source, copy).err()).contains("short: the destination's is newer");
    assertThat(copy.resolve("short")).hasContent("sh");
    copy("--replace-newer", source, copy).ok();
    assertThat(json(copy("--check", "--json", source, copy)).get("entries_different").asInt())
        .isEqualTo(3);
    copy("--overwrite", source, copy).ok();
    copy("--check", "--exclude=extra", source, copy).ok();
    assertThat(Shell.bash(copy, "cat extra")).isEqualTo("mine\n");
  }

  @Test
  void a_pass_with_delete_gives_the_tree_of_the_source_as_its_dry_run_says() {
    Shell.bash(
        local,
        """
        mkdir -p src/{run/100,was-directory,was-real} outside; cd src; echo 1 > ../outside/f
        touch -d 2020-01-01 kept grows run/100/model was-{file,directory/f,real/g} run/$'odd\\xff'
        ln -s "$PWD/../outside" link
        """);
    Path source = local.resolve("src");
    Path copy = mount.path("mirror");
    assertThat(copy("--dry-run", "--delete", source, copy).ok().out()).contains("would add kept");
    assertThat(copy).doesNotExist();
    copy("--delete", source, copy).ok();
    String before = describe(copy);
    Shell.bash(
        source,
        """
        rm -r run/* was-* link; mkdir was-file; ln -s ../outside was-real
        echo 2 | tee grows run/200 was-{file/f,directory}
        """);

    assertThat(copy("--dry-run", "--delete", source, copy).ok().out())
        .contains("would remove run/100/model", "would update grows", "would add was-directory")
        .contains("would copy 4 files", "1 unchanged; 9 to remove");
    assertThat(describe(copy)).isEqualTo(before);

    assertThat(copy("--delete", source, copy).ok().out())
        .contains("copied 4 files", "1 unchanged; 9 removed");
    assertThat(describe(copy)).isEqualTo(describe(source));
    assertThat(local.resolve("outside/f")).exists();
    copy("--check", source, copy).ok();
  }

  @Test
  void filtered_entries_and_snapshots_are_neither_copied_nor_removed() {
    Shell.bash(local, "mkdir -p a/b text cache; touch a/b/{1.jpg,1.txt} text/2.txt cache/3.jpg");
    Path copy = mount.path("filtered");
    String[] filter = {"--include=*.jpg", "--exclude=cache/"};
    copy(filter[0], filter[1], local, copy).ok();
    assertThat(Shell.bash(copy, "find . | sort").lines())
        .containsExactly(".", "./a", "./a/b", "./a/b/1.jpg");

    Shell.bash(copy, "mkdir -p cache old/set; touch cache/4.jpg old/{5.jpg,5.txt} old/set/6.jpg");
    InProcessCommand.curvefs("snapshot", "create", copy.resolve("old/set"), "v1").ok();
    copy("--delete", filter[0], filter[1], local, copy).ok();
    assertThat(Shell.bash(copy, "find . -type f | sort").lines())
        .containsExactly("./a/b/1.jpg", "./cache/4.jpg", "./old/5.txt");
    copy("--check", filter[0], filter[1], local, copy).ok();

    assertThat(copy("--delete", local, copy).err()).contains("old: not removed: it has snapshots");
    assertThat(copy.resolve("old/set.snapshots/v1/6.jpg")).exists();
    assertThat(copy(copy, mount.path("without-snapshots")).ok().err())
        .contains("left out the snapshot " + copy.resolve("old/set.snapshots/v1"));
    assertThat(copy(copy.resolve("old/set.snapshots"), mount.path("snapshots")).ok().err())
        .isEmpty();
  }

  @Test
  void delete_refuses_a_source_that_is_empty_unreadable_or_in_the_destination() {
    Shell.bash(local, "mkdir -p empty src/closed; chown 5 src/closed; chmod 700 src/closed");
    Shell.bash(local, "tar cf a.tar empty");
    Path copy = mount.path("guarded");
    Shell.bash(mount.root(), "mkdir -p guarded/inner; touch guarded/extra guarded/inner/f");

    assertThat(copy("--delete", local.resolve("empty"), copy).oneLineError()).contains("is empty");
    assertThat(copy("--delete", copy.resolve("inner"), copy).oneLineError())
        .contains("inside the destination");
    assertThat(copy("--delete", local.resolve("a.tar"), copy).oneLineError())
        .contains("needs a directory");
    assertThat(
            Shell.run(
                    "setpriv",
                    "--bounding-set=-all",
                    "--inh-caps=-all",
                    Checkout.CURVEFS,
                    "copy",
                    "--delete",
                    local.resolve("src"),
                    copy)
                .oneLineError())
        .contains("cannot be read completely (closed: permission denied)");
    assertThat(Shell.bash(copy, "find . -type f | sort").lines())
        .containsExactly("./extra", "./inner/f");
  }

  @Test
  void delete_recognizes_nested_trees_through_another_mount() {
    Shell.bash(mount.root(), "mkdir -p nested/{inner,inner2}; touch nested/{top,inner/only}");
    Mount inner = cluster.mount(mount.fileSystem(), "subdir=/nested/inner");
    try {
      assertThat(copy("--delete", inner.root(), mount.path("nested")).oneLineError())
          .contains("is inside the destination");
      assertThat(copy("--delete", mount.path("nested"), inner.root()).oneLineError())
          .contains("contains the destination");
      copy("--delete", inner.root(), mount.path("nested/inner2")).ok();
    } finally {
      inner.unmount();
    }
    assertThat(Shell.bash(mount.path("nested"), "find . -type f | sort").lines())
        .containsExactly("./inner/only", "./inner2/only", "./top");
  }

  @Test
  void delete_keeps_what_the_source_has_replaced_by_a_link_to_it() throws IOException {
    Shell.bash(mount.root(), "mkdir -p staged/data; echo moved | tee staged/{file,data/only}");
    Files.createSymbolicLink(local.resolve("data"), mount.path("staged/data"));
    Files.createSymbolicLink(local.resolve("file"), mount.path("staged/file"));

    assertThat(copy("--delete", local, mount.path("staged")).err())
        .contains("data: not removed: the source is a link to it", "file: the source is a link");
    assertThat(mount.path("staged/file")).hasContent("moved");
    assertThat(mount.path("staged/data/only")).hasContent("moved");
  }

  @Test
  void entries_that_would_leave_the_destination_are_skipped() {
    Shell.bash(
        mount.root(),
        """
        mkdir -p jail/{dst/dir,out}; cd jail; echo secret > out/s; ln out/s dst/shared
        ln -s ../out dst/old; ln -s ../out/s dst/final; chmod 700 out
        """);
    Shell.bash(
        local,
        """
        echo x > f; ln f h; ln -s ../out l; mkdir d
        add() { tar rPf a.tar --transform="s,^$1\\$,$2," $1; }
        add f ../out/dots; add f %s/out/absolute; add l new; add f new/f; add f old/f; add d old
        add f final; add f dir; add f good
        for target in ../out/s old/s shared; do
          tar cPf h.tar --transform="s,^f\\$,$target,RS" f h; tar --delete -Pf h.tar f; tar Af a.tar h.tar
        done
        """
            .formatted(mount.path("jail")));
    String outside = describe(mount.path("jail/out"));

    Shell.Result result = copy(local.resolve("a.tar"), mount.path("jail/dst"));

    assertThat(result.exit()).isOne();
    assertThat(result.out()).contains("copied 3 files", "8 skipped");
    assertThat(result.err())
        .contains(
            "dots: a path with '..'",
            "removed the leading '/'",
            "new/f: 'new' in the destination is a symbolic link",
            "old/f: 'old' in the destination is a symbolic link",
            "dir: the destination has a directory",
            "h: the target of the hard link is not a copied file");
    assertThat(describe(mount.path("jail/out"))).isEqualTo(outside);
    assertThat(mount.path("jail/dst" + mount.path("jail/out/absolute"))).hasContent("x");
    assertThat(
            Shell.bash(
                mount.path("jail/dst"),
                "cat good final; ls -I %s | xargs".formatted(mount.root().getName(0))))
        .isEqualTo("x\nx\ndir final good new old shared\n");
  }

  @ParameterizedTest
  @EnumSource
  void the_last_version_of_a_file_in_an_archive_wins(Storage storage) {
    Shell.bash(
        local, "mkdir d; for v in 1 2 3; do echo $v > d/f; tar rf a.tar --mtime=@1000 d/f; done");
    Path copy = MOUNTS.get(storage).path("versions");

    for (int run = 0; run < 2; run++) {
      copy(local.resolve("a.tar"), copy).ok();
      assertThat(Shell.bash(copy, "cat d/f")).isEqualTo("3\n");
    }
    copy("--check", local.resolve("a.tar"), copy).ok();
  }

  @ParameterizedTest
  @EnumSource
  void a_truncated_archive_leaves_only_complete_files_and_is_resumed(Storage storage) {
    Shell.bash(
        local,
        "echo a > a; head -c 6M /dev/urandom > b; tar cf all.tar a b; head -c 5M all.tar > cut.tar");
    Path copy = MOUNTS.get(storage).path("truncated");

    Shell.Result cut = copy(local.resolve("cut.tar"), copy, "--json");

    assertThat(cut.exit()).isOne();
    assertThat(cut.err()).contains("cut.tar: the archive is truncated");
    assertThat(json(cut).get("complete").asBoolean()).isFalse();
    assertThat(Shell.bash(copy, "ls -A")).isEqualTo("a\n");
    assertThat(copy(local.resolve("all.tar"), copy).ok().out())
        .contains("copied 1 files", "1 unchanged");
    copy("--check", local.resolve("all.tar"), copy).ok();
  }

  @Test
  void new_entries_inherit_the_default_acl_as_with_tar() {
    Shell.bash(
        local, "mkdir d; echo > d/f; truncate -s 2M d/sparse; chmod 640 d/*; tar cSf a.tar d");
    Shell.bash(mount.root(), "mkdir -p acl/{ours,tar}; setfacl -d -m u:77:rwx acl/*");
    Shell.bash(mount.path("acl/tar"), "tar xpf " + local.resolve("a.tar"));

    copy(local.resolve("a.tar"), mount.path("acl/ours")).ok();
    copy("--check", local.resolve("a.tar"), mount.path("acl/ours")).ok();

    assertThat(Shell.bash(mount.path("acl/ours"), "getfacl d d/*"))
        .contains("user:77:rwx")
        .isEqualTo(Shell.bash(mount.path("acl/tar"), "getfacl d d/*"));
  }

  @Test
  void a_killed_command_leaves_no_part_of_a_large_file() throws Exception {
    Shell.bash(local, "echo a > a; truncate -s 65M b; echo end >> b; tar cf all.tar a b");
    Path copy = Files.createDirectory(mount.path("killed"));
    Process process =
        Checkout.process(List.of(Checkout.CURVEFS.toString(), "copy", "-", copy.toString()))
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    try (OutputStream in = process.getOutputStream()) {
      in.write(Files.readAllBytes(local.resolve("all.tar")), 0, 3 << 20);
      in.flush();
      awaitNames(copy, "\\.curvefs-copy\\.\\S+ a");
      process.toHandle().destroyForcibly();
      process.waitFor();
    }
    String temporary = Shell.bash(copy, "ls -A | grep curvefs-copy || true").strip();
    awaitNames(copy, "a");
    if (!temporary.isEmpty()) {
      Files.writeString(copy.resolve(temporary), "what a killed mount leaves");
    }

    copy(local.resolve("all.tar"), copy).ok();

    assertThat(Shell.bash(copy, "cmp b " + local + "/b; ls -A | xargs")).isEqualTo("a b\n");
  }

  private static void awaitNames(Path directory, String pattern) {
    Await.until(
        "the names " + pattern,
        WAIT_MAX,
        () -> Shell.bash(directory, "LC_ALL=C ls -A | xargs").strip().matches(pattern));
  }

  @Test
  void an_unprivileged_user_gets_only_what_the_kernel_would_allow() {
    Shell.bash(
        local,
        """
        mkdir -p src/{fixed,locked,sticky}; cd src; echo > secret; echo run > tool; echo > fixed/f
        echo > locked/f; echo new > sticky/theirs; mknod null c 1 3; chmod 1777 sticky
        chown 5:6 secret tool; chmod 600 secret; chmod 6755 tool; chmod 555 fixed
        """);
    Shell.bash(
        mount.root(),
        """
        mkdir -p rights/{locked,sticky}; cd rights; echo theirs > sticky/theirs; chmod 1777 sticky
        chown -R 5:6 locked sticky
        """);

    Shell.Result result =
        Shell.run(
            "setpriv",
            "--bounding-set=-all",
            "--inh-caps=-all",
            Checkout.CURVEFS,
            "copy",
            "--replace-newer",
            local.resolve("src"),
            mount.path("rights"));

    assertThat(result.exit()).isOne();
    assertThat(result.err())
        .contains(
            "secret: permission denied",
            "locked/f: permission denied",
            "sticky/theirs: permission denied",
            "null: only root");
    assertThat(result.out()).contains("copied 2 files", "4 skipped");
    assertThat(
            Shell.bash(
                mount.path("rights"), "stat -c '%n %a %u' tool fixed locked; cat sticky/theirs"))
        .isEqualTo("tool 755 0\nfixed 555 0\nlocked 755 5\ntheirs\n");
  }

  @Test
  void a_full_quota_ends_the_copy_and_its_uploads_are_deleted() throws IOException {
    Shell.bash(local, "mkdir src; head -c 1234567 /dev/urandom > src/f");
    Files.createDirectory(mount.path("quota"));
    TreeCommands.quota("set", mount, "/quota", "--bytes", "1M").ok();
    mount.dropCaches();
    double puts = mount.distinctPuts();

    Shell.Result result = copy(local.resolve("src"), mount.path("quota"));

    assertThat(result.exit()).isOne();
    assertThat(result.err()).containsIgnoringCase("quota exceeded").contains("incomplete");
    assertThat(mount.path("quota")).isEmptyDirectory();
    assertThat(mount.distinctPuts() - puts).isOne();
    Await.until(
        "the deletion of the upload",
        WAIT_MAX,
        () -> cluster.objects().stream().noneMatch(key -> key.toString().endsWith("1234567")));
  }

  @Test
  void what_cannot_be_copied_is_rejected_before_anything_is_created() {
    Shell.bash(local, "mkdir src; seq 1000 > text");
    Shell.bash(mount.root(), "mkdir no; touch no/file");
    Path source = local.resolve("src");
    Path copy = mount.path("no/copy");

    assertThat(copy(local.resolve("text"), copy).oneLineError()).contains("not a tar archive");
    assertThat(copy(local.resolve("none"), copy).oneLineError()).contains("does not exist");
    assertThat(copy(source, local.resolve("x")).oneLineError()).contains("not in a CurveFS mount");
    assertThat(copy(source, mount.path("no/file")).oneLineError()).contains("not a directory");
    assertThat(copy(mount.path("no"), copy).oneLineError()).contains("is inside");
    assertThat(copy("--check", source, copy).oneLineError()).contains("copy without it first");
    assertThat(Shell.bash(mount.path("no"), "ls -A")).isEqualTo("file\n");
  }

  @ParameterizedTest
  @EnumSource
  void a_corrected_archive_with_fixed_times_replaces_exactly_the_changed_files(Storage storage) {
    Shell.bash(
        local,
        """
        mkdir src; cd src; echo 3 > label; ln label link; echo 1 > same; ln same split
        seq 1300000 > large; cp large large-same; seq 300000 > medium
        pack() { touch -d 2020-01-01 . *; tar cf ../$1 --sort=name .; }
        pack 1.tar; echo 7 > label; rm split; cp same split
        for f in large medium; do printf x | dd of=$f bs=1 seek=1500000 conv=notrunc status=none; done
        pack 2.tar
        """);
    Path copy = MOUNTS.get(storage).path("corrected");
    copy(local.resolve("1.tar"), copy).ok();
    assertThat(copy.resolve("label")).hasContent("3");

    assertThat(copy(local.resolve("2.tar"), copy).ok().out())
        .contains("copied 4 files", "2 unchanged");

    assertThat(describe(copy)).isEqualTo(describe(local.resolve("src")));
    assertThat(copy("--trust-times", local.resolve("1.tar"), copy).ok().out())
        .contains("copied 0 files");
  }

  @Test
  void files_of_a_directory_are_compared_if_their_times_are_placeholders() {
    for (String label : new String[] {"3", "7"}) {
      Shell.bash(local, "echo %s > label; touch -d @0 label".formatted(label));
      copy(local, mount.path("placeholder")).ok();
      assertThat(mount.path("placeholder/label")).hasContent(label);
    }
  }

  @Test
  void an_archive_gets_the_group_of_a_setgid_directory_as_with_tar() {
    Shell.bash(
        local,
        """
        umask 007; mkdir -p src/{own,foreign,existing}/d; cd src; for d in */d; do echo > $d/f; done
        truncate -s 2M own/sparse; ln -s d own/link; chown -R 501:20 foreign; tar cSf ../a.tar .
        """);
    Shell.bash(
        mount.root(),
        """
        umask 007; install -d -m 2770 -g 61000 team; cd team; mkdir -p tar ours/existing
        member() { setpriv --groups 61000 --bounding-set=-all --inh-caps=-all "$@"; }
        member tar xf %1$s -C tar --no-same-owner --no-same-permissions
        member %2$s copy %1$s ours; member %2$s copy %1$s new
        """
            .formatted(local.resolve("a.tar"), Checkout.CURVEFS));

    assertThat(describe(mount.path("team/tar")))
        .contains("./foreign/d d 2770 0 61000")
        .isEqualTo(describe(mount.path("team/ours")))
        .isEqualTo(describe(mount.path("team/new")));
  }

  private static String attributes(Path tree) {
    return Shell.bash(tree, "all=$(find . | sort); getfacl -n $all; getfattr -d $all");
  }

  @ParameterizedTest
  @EnumSource
  void acls_and_user_attributes_are_copied_compared_and_repaired(Storage storage) {
    Shell.bash(
        local,
        """
        mkdir -p src/d/plain; cd src; echo > d/f; echo > d/linked; ln d/linked d/again; mkfifo d/pipe
        truncate -s 2M d/sparse d/plain/sparse; echo > d/plain/f; echo > d/bare; chmod -R go= d
        setfacl -m u:61002:rwX,u:daemon:r,g:daemon:- . d d/{f,linked,pipe,sparse}; setfacl -dm u:61002:rx d
        setfattr -n user.a=%b -v 0x00ff0a . d d/{f,linked,sparse}; setfattr -n user.empty d/bare
        tar cSf ../text.tar --acls --xattrs --xattrs-include='user.*' .; tar cSf ../binary.tar --xattrs .
        """);
    Shell.bash(MOUNTS.get(storage).root(), "mkdir acls; setfacl -dm u:77:rwx acls");
    String wanted = attributes(local.resolve("src"));
    for (String name : List.of("src", "text.tar", "binary.tar")) {
      Path source = local.resolve(name);
      Path copy = MOUNTS.get(storage).path("acls/" + name);

      copy("--exact-acls", source, copy).ok();
      assertThat(attributes(copy)).as(name).isEqualTo(wanted);

      Shell.bash(
          copy.resolve("d"),
          "setfacl -m g::rw f; setfacl -k .; setfacl -m u:77:r plain/f;"
              + " setfattr -x user.empty bare; setfattr -n user.a=%b -v x linked");
      assertThat(copy("--check", source, copy).err())
          .contains(
              "d/f: the ACL differs",
              "d: the ACL differs",
              "plain/f: the ACL differs",
              "user.empty differs",
              "user.a=%b differs");
      assertThat(copy(source, copy).ok().err()).isEmpty();
      assertThat(attributes(copy)).as(name).isEqualTo(wanted);
      copy("--check", source, copy).ok();
    }
  }

  @Test
  void an_acl_that_is_not_copied_leaves_less_access() {
    Shell.bash(
        local,
        """
        mkdir -m 700 src src/d; cd src; echo > d/f; chmod 644 d/f; setfacl -m u:daemon:rwx d; setfacl -m g:77:- d/f
        tar c --acls d | sed s/user:daemon/user:absent/ > ../a.tar
        """);
    Shell.bash(mount.root(), "mkdir -m 755 dropped; setfacl -dm u:78:r dropped");

    Shell.Result unknown = copy(local.resolve("a.tar"), mount.path("unknown"));
    Shell.Result dropped = copy(local.resolve("src"), mount.path("dropped"));

    assertThat(unknown.exit()).isOne();
    assertThat(unknown.err()).contains("no user 'absent'");
    assertThat(dropped.ok().err()).contains("may admit more users", "--exact-acls");
    assertThat(Shell.bash(mount.root(), "stat -c %a unknown/d dropped/d dropped/d/f"))
        .isEqualTo("700\n700\n640\n");
  }

  @Test
  void a_group_that_replaces_another_gains_no_access() {
    Shell.bash(
        local,
        """
        mkdir src; cd src; echo > plain; echo > shared; chgrp 6 *; chmod 660 *; setfacl -m u:77:r shared
        mkdir d; chgrp 6 . d; chmod 2770 . d; setfacl -dm u:77:r . d
        for flag in '' --check; do setpriv --bounding-set=-all --inh-caps=-all %s copy $flag . %s; done
        """
            .formatted(Checkout.CURVEFS, mount.path("regrouped")));

    assertThat(Shell.bash(mount.path("regrouped"), "stat -c %a plain; getfacl -cn shared | xargs"))
        .isEqualTo("600\nuser::rw- user:77:r-- group::--- mask::rw- other::---\n");
    assertThat(Shell.bash(mount.path("regrouped"), "getfacl -cdn d | xargs"))
        .isEqualTo("user::rwx user:77:r-- group::--- mask::rwx other::---\n");
  }

  @Test
  void the_group_of_a_setgid_directory_gains_access_with_a_warning_and_not_with_exact_acls() {
    Shell.bash(local, "mkdir -m 770 d; echo > d/f; chmod 664 d/f; tar cf a.tar --group 6 d");
    String said =
        Shell.bash(
            mount.root(),
            """
        install -d -m 2770 -g 61000 setgid/{exact,shared}; cd setgid
        for to in 'exact --exact-acls' shared; do for flag in '' --check; do
          setpriv --groups 61000 --bounding-set=-all --inh-caps=-all %s copy $flag %s $to 2>&1
        done; done
        """
                .formatted(Checkout.CURVEFS, local.resolve("a.tar")));

    assertThat(Shell.bash(mount.path("setgid"), "stat -c %a:%g {exact,shared}/d{,/f} | xargs"))
        .isEqualTo("2700:61000 644:61000 2770:61000 664:61000\n");
    assertThat(said)
        .containsOnlyOnce("2 entries got another group")
        .containsOnlyOnce("2 entries give");
  }

  @Test
  void a_check_on_a_noacl_mount_expects_what_a_copy_can_create() {
    Shell.bash(local, "mkdir -m 700 d; setfacl -m u:77:rwx,d:u:77:rwx d");
    Mount noacl = cluster.mount(mount.fileSystem(), "noacl");
    try {
      Path copy = noacl.path("noacl");
      copy(local, copy).ok();

      assertThat(copy("--check", local, copy).ok().err()).contains("ACLs were not compared");
      Shell.bash(copy, "chmod 770 d");
      assertThat(copy("--check", local, copy).err()).contains("the mode is 770 instead of 700");
    } finally {
      noacl.unmount();
    }
  }
}
