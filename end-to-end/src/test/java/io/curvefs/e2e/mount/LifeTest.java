package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** File systems and mounts from beginning to end, by the commands that users have. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class LifeTest {
  private static final Duration SOON = Duration.ofSeconds(120);

  private static Cluster cluster;
  private static Mount mount;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    mount = cluster.mount(SharedCluster.newFileSystem());
  }

  @AfterAll
  static void stop() {
    mount.unmount();
  }

  @Test
  @OnBuckets("it counts objects; VolumeCommandsTest has the life of volumes")
  void a_file_system_is_created_shown_refused_while_mounted_and_deleted_with_its_objects()
      throws IOException {
    cluster.createFileSystem("life");
    Mount own = cluster.mount("life");
    Files.write(own.path("data"), new byte[5 << 20]);
    assertThat(cluster.fs("list").ok().out()).containsPattern("life .*active.* 1\\b");
    assertThat(cluster.fs("info", "life").ok().out())
        .contains(Cluster.BUCKET, own.root().toString());
    assertThat(cluster.fs("info", "life", "--json").ok().out()).contains("\"mount_point\"");
    List<Path> objects = cluster.objects("life");
    assertThat(objects).hasSize(1 + 2);

    assertThat(cluster.fs("delete", "life", "--yes").oneLineError())
        .contains("mounted", own.root().toString());
    assertThat(cluster.fs("delete", "life").oneLineError()).contains("not confirmed");
    own.unmount();
    cluster.fs("delete", "life", "--yes").ok();
    Await.until(
        "the file system's end", SOON, () -> !cluster.fs("list").ok().out().contains("life"));
    assertThat(cluster.objects()).doesNotContainAnyElementsOf(objects);
  }

  @Test
  @OnBuckets("it counts objects, and nothing is compacted; VolumeTest counts blocks")
  void objects_that_are_deleted_truncated_overwritten_or_compacted_go() throws IOException {
    String fileSystem = mount.fileSystem();
    mount.awaitUploads();
    int before = cluster.objects(fileSystem).size();
    for (int i = 0; i < 6; i++) {
      Files.write(mount.path("f" + i), new byte[5 << 20]);
    }
    Shell.bash(mount.root(), "head -c 10M /dev/urandom > over");
    assertThat(cluster.objects(fileSystem)).hasSize(before + 6 * 2 + 3);

    Shell.bash(
        mount.root(),
        """
        rm f3 f4; truncate -s 4194304 f0; truncate -s 0 f1; : > f2
        for i in 1 2; do
          head -c 10M /dev/urandom > ../again; dd if=../again of=over bs=1M conv=notrunc status=none
        done
        for i in $(seq 100); do echo line $i >> log; done
        """);
    int left = before + 1 + 2 + 3; // of f0, f5 and the overwritten one
    Await.until("the objects' end", SOON, () -> cluster.objects(fileSystem).size() < left + 60);
    assertThat(mount.path("log")).hasContent(lines(100));
    mount.dropCaches();
    assertThat(mount.path("log")).hasContent(lines(100));
    Shell.bash(mount.root(), "cmp over ../again; rm log");
    Await.until("all that is hidden", SOON, () -> cluster.objects(fileSystem).size() == left);
  }

  private static String lines(int count) {
    return IntStream.rangeClosed(1, count)
        .mapToObj(i -> "line " + i + "\n")
        .collect(Collectors.joining());
  }

  @Test
  @OnBuckets("volumes have no keys")
  void keys_are_never_shown_again() throws IOException {
    Files.writeString(mount.path("f"), "x");
    String seen =
        cluster.fs("info", mount.fileSystem()).ok().out()
            + cluster.fs("list", "--json").ok().out()
            + InProcessCommand.curvefs("stats", mount.root(), "--once").ok().out()
            + cluster.metaserver(1).log()
            + mount.log()
            + Files.readString(Path.of("/proc/mounts"))
            + Files.readString(Path.of("/proc/" + mount.pid() + "/cmdline"));
    assertThat(seen).doesNotContain(Cluster.SECRET_KEY);
  }

  @Test
  void mount_8_and_an_fstab_line_mount_and_every_way_of_unmounting_ends_the_process()
      throws IOException {
    String fileSystem = mount.fileSystem();
    Path dir = Files.createDirectory(cluster.directory().resolve("by-mount"));
    Path helper = Path.of("/sbin/mount.curvefs");
    boolean linked = Files.isSymbolicLink(helper) || Files.exists(helper);
    Path before = linked ? Files.readSymbolicLink(helper) : null;
    Files.deleteIfExists(helper);
    Files.createSymbolicLink(helper, Checkout.MOUNT);
    try {
      String spec = cluster.addresses() + "," + cluster.addresses() + "/" + fileSystem;
      String options =
          "_netdev,cache_size=0,log_file=" + cluster.directory().resolve("by-mount.log");
      String more =
          ",suid,dev,strictatime,nosymfollow,log_file=" + cluster.directory().resolve("a log");
      assertThat(Shell.run("mount", "-t", "curvefs", "-o", options + more, spec, dir).ok().err())
          .contains("warning: option strictatime has no effect");
      Shell.bash(dir, "echo by mount > by-mount");
      assertThat(cluster.directory().resolve("a log")).isNotEmptyFile();
      assertThat(flags(dir))
          .contains("rw", "nosymfollow")
          .doesNotContain("noatime", "nosuid", "nodev");
      String changes = "remount,ro,nodev,strictatime";
      assertThat(Shell.run("mount", "-t", "curvefs", "-o", changes, spec, dir).ok().err())
          .contains("warning: option strictatime has no effect");
      assertThat(flags(dir))
          .contains("ro", "nosymfollow", "nodev")
          .doesNotContain("noatime", "nosuid");
      unmountBy(dir, "umount", dir);

      Path fstab = cluster.directory().resolve("fstab");
      Files.writeString(fstab, spec + " " + dir + " curvefs " + options + ",immutable 0 0\n");
      Shell.run("mount", "--fstab", fstab, "-a", "-f", "-v", "-n").ok();
      assertThat(MountTable.at(dir)).as("after a dry run").isEmpty();
      Shell.run("mount", "--fstab", fstab, "-a", "-v", "-n").ok();
      assertThat(dir.resolve("by-mount")).hasContent("by mount");
      assertThat(Shell.run("mount", "--fstab", fstab, "-a").ok().err()).isEmpty(); // it is there
      assertThat(flags(dir)).contains("ro");
      Shell.run("mount", "--fstab", fstab, "-o", "remount,noexec", dir).ok();
      assertThat(flags(dir)).contains("ro", "noexec");
      unmountBy(dir, "fusermount", "-u", dir);
    } finally {
      Files.delete(helper);
      if (before != null) {
        Files.createSymbolicLink(helper, before);
      }
    }
  }

  @Test
  void a_mount_takes_relative_paths_leaves_where_it_was_started_and_is_found_by_links()
      throws IOException {
    cluster.createFileSystem(Storage.BUCKET, "relative"); // which has a disk cache
    Path here = Files.createDirectory(cluster.directory().resolve("here"));
    Path dir = Files.createDirectory(here.resolve("dir"));
    Shell.bash(
        here,
        Checkout.MOUNT
            + " "
            + cluster.addresses()
            + "/relative dir -o cache_dir=cache,log_file=log,access_log=access && echo f > dir/f");
    assertThat(here).isDirectoryContaining(file -> file.endsWith("cache"));
    assertThat(here.resolve("log")).isNotEmptyFile();
    Await.until(
        "a request is logged", Duration.ofMinutes(1), () -> Files.size(here.resolve("access")) > 0);
    Path process = Path.of("/proc", "" + MountControlClient.containing(dir).pid());
    assertThat(process.resolve("cwd").toRealPath()).isEqualTo(Path.of("/"));
    assertThat(Files.readString(process.resolve("cmdline")).split("\0")).contains(dir.toString());

    Path link = Files.createSymbolicLink(cluster.directory().resolve("life-link"), here);
    Path links =
        Files.createSymbolicLink(cluster.directory().resolve("to-link"), link.resolve("dir"));
    assertThat(MountControlClient.containing(links).root()).isEqualTo(dir);
    assertThat(MountControlClient.containing(links.resolve("f")).root()).isEqualTo(dir);
    Path below = Files.createDirectory(here.resolve("below"));
    Files.createSymbolicLink(cluster.directory().resolve("far"), below);
    Path upwards = cluster.directory().resolve("upwards");
    Files.createSymbolicLink(upwards, Path.of("far/../dir")); // beside where "far" leads to
    assertThat(MountControlClient.containing(upwards).root()).isEqualTo(dir);
    assertThat(InProcessCommand.curvefs("warmup", "add", links).ok().out())
        .contains("cached 1 files");
    unmountBy(dir, Checkout.CURVEFS, "umount", link.resolve("dir"));
  }

  /** As the kernel has them for a mount. */
  private static List<String> flags(Path dir) {
    String flags = Shell.run("findmnt", "-no", "VFS-OPTIONS", "--mountpoint", dir).ok().out();
    return List.of(flags.strip().split(","));
  }

  private static void unmountBy(Path dir, Object... command) throws IOException {
    ProcessHandle process =
        ProcessHandle.of(MountControlClient.containing(dir).pid()).orElseThrow();
    Shell.run(command).ok();
    Mount.awaitEnd(process);
  }

  /** As on hardened hosts; the command has to load a library to ask the mount. */
  @ParameterizedTest
  @ValueSource(strings = {"noexec", "ro"})
  void commands_run_where_tmp_lets_nobody_run_or_write(String option) {
    String remounted =
        "mount --make-rprivate / && mount --rbind /tmp /tmp && mount -o remount,bind,%s /tmp"
            .formatted(option);
    String stats = "bash %s stats %s --once".formatted(Checkout.CURVEFS, mount.root());
    assertThat(Shell.inMountNamespace(remounted + " && " + stats, mount).ok().out())
        .contains("curvefs.handles.open");
  }

  @Test
  void a_mount_in_the_foreground_ends_with_its_unmount() throws Exception {
    Path dir = Files.createDirectory(cluster.directory().resolve("foreground"));
    Process process =
        Checkout.process(
                List.of(
                    Checkout.MOUNT.toString(),
                    cluster.addresses() + "/" + mount.fileSystem(),
                    dir.toString(),
                    "--foreground",
                    "-o",
                    "cache_size=0"))
            .redirectErrorStream(true)
            .redirectOutput(cluster.directory().resolve("foreground.log").toFile())
            .start();
    Await.until("the mount", SOON, () -> Files.exists(dir.resolve(".")) && isMount(dir));
    Shell.bash(dir, "echo x > foreground && cat foreground");
    Shell.run("umount", dir).ok();
    assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
    assertThat(process.exitValue()).isZero();
  }

  private static boolean isMount(Path dir) throws IOException {
    return MountTable.at(dir).isPresent();
  }
}
