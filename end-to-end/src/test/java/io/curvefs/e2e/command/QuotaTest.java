package io.curvefs.e2e.command;

import static io.curvefs.e2e.fixture.TreeCommands.quota;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.TreeCommands;
import io.curvefs.metaserver.state.LinkLists;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** {@code curvefs quota}, and mounts that keep to it. Each test has a directory of its own. */
@Timeout(300)
@Tag("extended")
class QuotaTest {
  private static final String EDQUOT = "Disk quota exceeded";
  private static final String ENOSPC = "No space left on device";
  private static final String ASKED = "curvefs.meta.requests{operation=GET_QUOTAS}";
  private static final Duration SOON = Duration.ofSeconds(60);
  private static final long MIB = 1 << 20;

  private static Mount one;
  private static Mount other;

  @BeforeAll
  static void mount() {
    SharedCluster.get().createFileSystem(Storage.BUCKET, "quotas", "--trash", "1d");
    one = SharedCluster.get().unmounted("quotas");
    other = SharedCluster.get().unmounted("quotas");
    Mount.mountAll(one, other);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one, other);
  }

  private static JsonNode json(Shell.Result result) {
    return JsonMapper.shared().readTree(result.out());
  }

  /** Bytes and inodes. */
  private static List<Long> used(String path) {
    JsonNode use = json(quota("get", one, path, "--json").ok());
    return List.of(use.at("/bytes").asLong(), use.at("/inodes").asLong());
  }

  private static void set(Mount mount, String path, Object... limits) {
    Object[] arguments = new Object[limits.length + 1];
    arguments[0] = path;
    System.arraycopy(limits, 0, arguments, 1, limits.length);
    quota("set", mount, arguments).ok();
  }

  private static void run(Mount mount, String script) {
    Shell.bash(mount.root(), script);
  }

  private static String refused(Mount mount, String script) {
    return Shell.tryBash(mount.root(), "export LC_ALL=C; " + script).oneLineError();
  }

  @Test
  void what_would_exceed_the_bytes_is_refused_and_fits_again_after_a_removal() throws IOException {
    run(one, "mkdir bytes");
    set(one, "/bytes", "--bytes", "3M");
    try (FileOutputStream out = new FileOutputStream(one.path("bytes/big").toFile())) {
      for (int i = 0; i < 3; i++) {
        out.write(new byte[(int) MIB]);
      }
      assertThatThrownBy(() -> out.write(1)).hasMessageContaining(EDQUOT);
    }
    assertThat(used("/bytes")).containsExactly(3 * MIB, 1L);

    for (Mount mount : List.of(one, other)) {
      assertThat(refused(mount, "echo >> bytes/big")).contains(EDQUOT);
      assertThat(refused(mount, "truncate -s 4M bytes/big")).contains(EDQUOT);
      assertThat(refused(mount, "fallocate -l 1M bytes/promised")).contains(EDQUOT);
      assertThat(refused(mount, "fallocate -n -l 1M bytes/promised")).contains(EDQUOT);
      run(mount, "echo overwritten | dd of=bytes/big conv=notrunc status=none");
    }
    run(other, "rm bytes/big");
    run(one, "head -c 3M /dev/zero > bytes/again");
    quota("check", one, "/bytes").ok();
  }

  @Test
  void what_would_exceed_the_inodes_is_refused_but_a_further_name_is_not() {
    run(one, "mkdir inodes");
    set(one, "/inodes", "--inodes", 3);
    run(one, "cd inodes; mkdir d; touch d/f; ln -s f d/l");

    for (String command : List.of("touch", "mkdir", "mkfifo", "ln -s x")) {
      assertThat(refused(one, command + " inodes/d/more")).contains(EDQUOT);
    }
    assertThat(refused(other, "touch inodes/more")).contains(EDQUOT);
    run(one, "ln inodes/d/f inodes/again; rm inodes/d/l");
    run(other, "touch inodes/more");
    assertThat(used("/inodes")).containsExactly(0L, 3L);
  }

  @Test
  void a_tree_that_is_there_is_counted_and_limits_change_one_by_one() {
    run(
        one,
        "for d in old/{a,b,c}/{a,b/c}; do mkdir -p $d; echo 123456789 > $d/f; done; ln old/a/a/f old/f");

    assertThat(quota("set", one, "old/", "--bytes", 50).ok().out())
        .contains("/old is already over its quota");
    assertThat(used("/old")).containsExactly(60L, 18L);
    set(one, "/old", "--inodes", 20);
    assertThat(refused(one, "echo >> old/c/b/c/f")).contains(EDQUOT);
    assertThat(quota("set", one, "/old", "--bytes", 0).ok().out()).doesNotContain("over");
    JsonNode listed = json(quota("list", one, "/old", "--json").ok());
    assertThat(listed.findValuesAsString("path")).containsExactly("/old");
    assertThat(listed.at("/0/bytes_max").asLong()).isZero();
    assertThat(listed.at("/0/inodes_max").asLong()).isEqualTo(20);
    run(one, "echo >> old/c/b/c/f");

    quota("remove", one, "/old").ok();
    assertThat(quota("get", one, "/old").oneLineError()).contains("no quota");
    assertThat(quota("check", one, "/old").ok().out()).contains("19 entries and 0 quotas");
    Await.until("room", SOON, () -> Shell.tryBash(one.root(), "touch old/{1,2,3,4}").exit() == 0);
  }

  @Test
  void of_nested_quotas_each_holds() {
    run(one, "mkdir -p outer/inner");
    set(one, "/outer/inner", "--bytes", "2M");
    set(one, "/outer", "--bytes", "3M");

    assertThat(refused(one, "truncate -s 3M outer/inner/f")).contains(EDQUOT);
    run(one, "truncate -s 1M outer/inner/f; truncate -s 2M outer/f");
    assertThat(refused(one, "truncate -s 2M outer/inner/f")).contains(EDQUOT);
    assertThat(used("/outer")).containsExactly(3 * MIB, 3L);
    assertThat(used("/outer/inner")).containsExactly(MIB, 1L);
    run(one, "mv outer/inner/f outer/g; mv outer/f outer/inner/g; rm -r outer/inner");
    assertThat(json(quota("list", one, "/outer", "--json").ok())).hasSize(1);
    assertThat(used("/outer")).containsExactly(MIB, 1L);
  }

  @Test
  void what_is_renamed_or_restored_counts_where_it_is_then() {
    // The sibling of an empty directory is placed in a random Raft group.
    run(
        one,
        "mkdir -p moves/{from1/d/e,to1}; cd moves/from1; truncate -s 1M f d/e/f; truncate -s 5M big");
    set(one, "/moves/from1", "--bytes", "10M");
    set(one, "/moves/to1", "--bytes", "4M");

    assertThat(refused(one, "mv moves/from1/big moves/to1")).contains(EDQUOT);
    run(one, "mv moves/from1/f moves/to1");
    assertThat(used("/moves/to1")).containsExactly(MIB, 1L);
    run(other, "mv moves/from1/d moves/to1");
    quota("check", one, "/moves").ok(); // waits for the count
    assertThat(used("/moves/to1")).containsExactly(2 * MIB, 4L);
    assertThat(used("/moves/from1")).containsExactly(5 * MIB, 1L);

    run(other, "rm -r moves/to1/d");
    assertThat(used("/moves/to1")).containsExactly(MIB, 1L);
    SharedCluster.get().trash("restore", "quotas", "/moves/to1/d", "--to", "/moves/from1").ok();
    quota("check", one, "/moves").ok();
    assertThat(used("/moves/from1")).containsExactly(6 * MIB, 4L);
  }

  @Test
  void the_charge_of_a_removed_cache_moves_to_the_project_that_links_its_files() {
    run(one, "mkdir -p moved/{home/cache,project}");
    set(one, "/moved/home", "--bytes", "1M");
    set(one, "/moved/project", "--bytes", "1M");
    run(one, "cd moved; echo 1234 > home/cache/f; cp -al home/cache project; rm -r home/cache");

    Await.until("the charge", SOON, () -> used("/moved/project").equals(List.of(5L, 2L)));
    assertThat(used("/moved/home")).containsExactly(0L, 0L);
  }

  @Test
  void a_check_knows_hard_links_and_mends_a_file_that_has_lost_the_name_where_it_counts() {
    run(one, "mkdir -p links/{a,b}");
    set(one, "/links/a", "--bytes", "1M");
    set(one, "/links/b", "--bytes", "1M");
    run(one, "cd links; touch a/first; ln a/first b; rm [ab]/first"); // enables the lists
    // The file's list of links is full, so the charge cannot follow the last one.
    run(
        one,
        "cd links; echo 1234 > a/f; for i in {1..%d}; do ln a/f a/$i; done; ln a/f b/f"
            .formatted(LinkLists.LINKS_MAX));
    for (String path : List.of("/links", "/links/a", "/links/b")) {
      quota("check", one, path).ok();
    }

    run(one, "rm links/a/*");
    Shell.Result checked = quota("check", one, "/links", "--json");
    assertThat(checked.exit()).isOne();
    assertThat(json(checked).at("/miscounted").findValuesAsString("path"))
        .containsExactly("/links/b");
    assertThat(json(checked).findValuesAsString("outcome")).containsExactly("wrong", "wrong");
    assertThat(quota("check", one, "/links/a").out()).contains("files elsewhere");
    assertThat(quota("check", one, "/links", "--repair").ok().out())
        .contains("/links/b: recounted", "no difference");
    assertThat(used("/links/a")).containsExactly(0L, 0L);
    assertThat(used("/links/b")).containsExactly(5L, 1L);
  }

  @Test
  void a_writer_neither_holds_up_a_count_nor_is_taken_for_a_difference() {
    run(one, "mkdir busy");
    AtomicBoolean ends = new AtomicBoolean();
    CompletableFuture<Void> writer =
        CompletableFuture.runAsync(
            () -> {
              for (int i = 0; !ends.get(); i++) {
                run(other, "mkdir busy/%d; echo > busy/%1$d/f".formatted(i));
              }
            });
    try {
      quota("set", one, "/busy", "--bytes", "1G").ok();
      quota("check", one, "/busy").ok();
    } finally {
      ends.set(true);
      writer.join();
    }
    assertThat(quota("check", one, "/busy").ok().out()).contains("as counted");
  }

  @Test
  void writes_ask_at_most_once_a_second_and_outside_of_quotas_never() throws IOException {
    run(one, "mkdir -p cost/{free,held}");
    set(one, "/cost/held", "--bytes", "1G");
    double before = one.counted(ASKED);
    run(one, "cd cost/free; dd if=/dev/zero of=f bs=4K count=500 status=none; mkdir d; mv f d");
    assertThat(one.counted(ASKED)).isEqualTo(before);

    Files.createFile(one.path("cost/held/f"));
    double groups = one.counted(ASKED) - before;
    long begun = System.nanoTime();
    run(one, "dd if=/dev/zero of=cost/held/f bs=4K count=2000 status=none");
    long seconds = Duration.ofNanos(System.nanoTime() - begun).toSeconds();
    assertThat(groups).isPositive();
    assertThat(one.counted(ASKED) - before).isLessThanOrEqualTo(groups * (2 + seconds));
  }

  @Test
  @Tag("long")
  void a_mount_of_a_subdirectory_shows_its_quota_and_when_killed_leaves_what_it_committed()
      throws IOException {
    // Its own file system, whose later settings the killed mount does not confirm.
    Mount host = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
    run(host, "mkdir -p home/ann");
    set(host, "/home", "--bytes", "8M", "--inodes", 100);
    Mount killed = SharedCluster.get().mount(host.fileSystem(), "subdir=/home/ann");
    run(killed, "head -c 2M /dev/zero > kept");
    assertThat(
            Shell.bash(
                killed.root(), "df -B1M --output=size,used,avail,itotal,iused . | tail -1 | xargs"))
        .isEqualTo("8 2 6 100 2\n");

    FileOutputStream lost = new FileOutputStream(killed.path("lost").toFile());
    lost.write(new byte[(int) MIB]);
    killed.kill();
    assertThatThrownBy(lost::close).isInstanceOf(IOException.class);
    Shell.run("umount", "-l", killed.root()).ok();

    assertThat(quota("check", host, "/home").ok().out()).contains("as counted");
    run(host, "rm home/ann/lost; head -c 6M /dev/zero > home/ann/more");
    assertThat(refused(host, "echo >> home/ann/more")).contains(EDQUOT);

    Shell.Result unconfirmed = quota("set", host, "/home", "--bytes", "9M");
    assertThat(unconfirmed.exit()).isEqualTo(3);
    assertThat(unconfirmed.err()).contains("not yet confirmed by mount");
    run(host, "echo >> home/ann/more");
    host.unmount();
  }

  @Test
  void on_volumes_too_and_the_quota_of_the_root_is_the_end_of_space() {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.VOLUME));
    run(mount, "mkdir d");
    set(mount, "/", "--bytes", "3M", "--inodes", 3);
    set(mount, "/d", "--bytes", "1M");

    assertThat(refused(mount, "head -c 2M /dev/zero > d/f")).contains(EDQUOT);
    assertThat(refused(mount, "fallocate -l 3M f")).contains(ENOSPC);
    assertThat(refused(mount, "head -c 3M /dev/zero > f")).contains(ENOSPC);
    assertThat(refused(mount, "touch g")).contains(ENOSPC);
    assertThat(Shell.bash(mount.root(), "df -B1M --output=size,avail . | tail -1 | xargs"))
        .isEqualTo("3 0\n");
    run(mount, "rm f; head -c 2M /dev/zero > g");
    quota("check", mount).ok();
    mount.unmount();
  }

  @Test
  void a_user_is_held_to_their_quota_on_volumes_and_sees_only_their_own(@TempDir Path home)
      throws Exception {
    Cluster cluster = SharedCluster.get();
    Mount mount = cluster.mount(SharedCluster.newFileSystem(Storage.VOLUME, "--trash", "1d"));
    Shell.run("chmod", "711", home, cluster.directory()).ok();
    run(mount, "chmod 1777 .; truncate -s 2M gift");
    quota("set", mount, "--default-user", "--bytes", "3M").ok();
    quota("set", mount, "--group", 61050, "--inodes", 50).ok();
    quota("set", mount, "--group", 61051, "--inodes", 50).ok();
    String in = "export LC_ALL=C; cd " + mount.root() + "; ";
    try (OrdinaryUser user = new OrdinaryUser(61001, 61050, home.resolve("user"), cluster, mount)) {
      user.sh(in + "head -c 2M /dev/zero > first; ln first link; chgrp 61050 first").ok();
      assertThat(user.sh(in + "head -c 2M /dev/zero > second").out()).contains(EDQUOT);
      user.sh(in + "rm second").ok();
      run(mount, "truncate -s 2M %1$s; chown 61001 %1$s; mv %1$s .".formatted(home.resolve("big")));
      assertThat(Files.getAttribute(mount.path("big"), "unix:uid")).isEqualTo(61001);
      run(mount, "rm big");

      JsonNode own =
          json(user.run(List.of("curvefs", "quota", "get", mount.root().toString(), "--json")).ok())
              .get("owner_quotas");
      assertThat(own.findValuesAsString("name")).containsExactly("61001", "61050");
      assertThat(own.findValuesAsString("bytes")).containsExactly("2097152", "2097152");
      assertThat(user.run(List.of("curvefs", "quota", "get", mount.root().toString())).ok().out())
          .contains("user 61001", "3.0 MiB");

      user.sh(in + "rm link; rm first").ok();
      run(mount, "chown 61001 gift");
      List<String> restore = List.of("curvefs", "trash", "restore", mount.path("first").toString());
      assertThat(user.run(restore).out()).containsIgnoringCase(EDQUOT);
      user.sh(in + "rm gift").ok();
      user.run(restore).ok();
    }
    assertThat(quota("check", mount).ok().out()).contains("users and groups", "no difference");
    mount.unmount();
  }

  @Test
  void a_clone_counts_for_its_owner_and_a_snapshot_does_not() {
    Mount mount = SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET));
    run(mount, "mkdir d; head -c 1M /dev/zero > d/f; chown 61001 d/f");
    quota("set", mount, "--user", 61001, "--bytes", "2M", "--inodes", 2).ok();

    TreeCommands.cloneTree(mount.path("d"), mount.path("fits")).ok();
    assertThat(TreeCommands.cloneTree(mount.path("d"), mount.path("more")).err())
        .containsIgnoringCase(EDQUOT);
    InProcessCommand.curvefs("snapshot", "create", mount.path("d"), "v1").ok();

    JsonNode use = json(quota("get", mount, "--user", 61001, "--json").ok());
    assertThat(List.of(use.get("bytes").asLong(), use.get("inodes").asLong()))
        .containsExactly(2 * MIB, 2L);
    quota("check", mount).ok();
    mount.unmount();
  }

  @Test
  void bad_input_is_refused_in_one_line_and_names_may_be_any_bytes() {
    run(one, "mkdir input; touch input/file");
    assertThat(quota("set", one, "/input").oneLineError()).contains("--bytes SIZE");
    assertThat(quota("set", one, "/input", "--bytes", "much").oneLineError())
        .contains("not a size");
    assertThat(quota("set", one, "/input", "--inodes", -1).oneLineError()).contains("negative");
    assertThat(quota("set", one, "", "--inodes", 1).oneLineError()).contains("empty");
    for (String path : List.of("/input/file", "/input/file/x", "/input/none", "/input/..")) {
      assertThat(quota("set", one, path, "--inodes", 1).oneLineError()).contains("not a directory");
    }
    assertThat(quota("remove", one, "/input").oneLineError()).contains("no quota");

    run(
        one,
        "mkdir $'input/d\\xe9'; %s quota set quotas $'/input/d\\xe9' --inodes 1 --meta %s"
            .formatted(Checkout.CURVEFS, SharedCluster.get().addresses()));
    assertThat(quota("list", one, "/input", "--json").ok().out()).contains("/input/d\\udce9");
  }
}
