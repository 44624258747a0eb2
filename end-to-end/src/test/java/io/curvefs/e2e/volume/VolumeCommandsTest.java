package io.curvefs.e2e.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.libc.LinuxAbi;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** File systems on volumes come and go, and nothing is formatted that somebody may need. */
@Timeout(300)
@Tag("extended")
class VolumeCommandsTest {
  private static final Duration GONE_MAX = Duration.ofMinutes(2);
  private static final long MIB = 1 << 20;

  private static Cluster cluster;
  private static String onBucket;

  @TempDir private Path dir;

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    onBucket = SharedCluster.newFileSystem();
  }

  private Path file(String name, long bytes) throws IOException {
    Path file = dir.resolve(name);
    try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(bytes);
    }
    return file;
  }

  private static byte[] beginning(Path file) throws IOException {
    try (RandomAccessFile opened = new RandomAccessFile(file.toFile(), "r")) {
      byte[] bytes = new byte[(int) MIB];
      opened.readFully(bytes);
      return bytes;
    }
  }

  private static void restore(Path file, byte[] beginning) throws IOException {
    try (RandomAccessFile opened = new RandomAccessFile(file.toFile(), "rw")) {
      opened.write(beginning);
    }
  }

  private static void requireBlank(Path file) throws IOException {
    assertThat(beginning(file)).containsOnly((byte) 0);
  }

  private static String uri(Path file) {
    return "file://" + file;
  }

  private static String createError(String name, Object... arguments) {
    Object[] all = new Object[arguments.length + 2];
    all[0] = "create";
    all[1] = name;
    System.arraycopy(arguments, 0, all, 2, arguments.length);
    return cluster.fs(all).oneLineError();
  }

  private static long bytesOnDisk(Path file) {
    return Long.parseLong(Shell.run("stat", "-c", "%b", file).ok().out().strip()) * 512;
  }

  /** A mount stands for any network file system, such as NFS. */
  @Test
  void a_volume_file_that_other_hosts_can_write_bypasses_the_page_cache() throws IOException {
    Mount shared = cluster.mount(onBucket);
    Shell.run("truncate", "-s", "4M", shared.path("volume")).ok();

    assertThat(usesPageCache(shared.path("volume"))).isFalse();
    assertThat(usesPageCache(file("local", 4 * MIB))).isTrue();
    shared.unmount();
  }

  private static boolean usesPageCache(Path file) throws IOException {
    try (BlockDevice device = BlockDeviceFactory.open(uri(file), DeviceOptions.DEFAULT)) {
      assertThat(device.size()).isEqualTo(4 * MIB);
      for (Path descriptor : LocalFiles.list(Path.of("/proc/self/fd"))) {
        if (descriptor.toFile().getCanonicalFile().equals(file.toFile())) {
          Path info = Path.of("/proc/self/fdinfo").resolve(descriptor.getFileName());
          String flags = Files.readAllLines(info).get(1).replace("flags:", "").strip();
          if ((Integer.parseInt(flags, 8) & LinuxAbi.O_DIRECT) == 0) {
            return true;
          }
        }
      }
      return false;
    }
  }

  private static void awaitGone(String name) {
    Await.until(name + " is gone", GONE_MAX, () -> !cluster.fs("list").ok().out().contains(name));
  }

  @Test
  void volumes_are_formatted_added_expanded_and_wiped() throws IOException {
    Path one = file("one", 200 * MIB);
    Path two = file("two", 129 * MIB);
    Path three = file("three", 300 * MIB);
    String both = uri(one) + "," + uri(two);
    assertThat(cluster.fs("create", "vol-life", "--volume", both).ok().out())
        .contains("created 'vol-life'", uri(one), "329.0 MiB");
    assertThat(cluster.fs("create", "vol-life", "--volume", both).ok().out())
        .contains("already exists");
    assertThat(createError("vol-life", "--volume", uri(one)))
        .contains("choose another name", "curvefs volume add");
    assertThat(cluster.fs("info", "vol-life").ok().out()).contains(both.replace(",", ", "), "60");

    assertThat(cluster.volume("add", "vol-life", uri(three), "--poolset", "ssd").ok().out())
        .contains("1 more volume");
    assertThat(cluster.volume("add", "vol-life", uri(three)).ok().out()).contains("already");
    assertThat(cluster.volume("expand", "vol-life", 2).ok().out()).contains("has not grown");
    file("two", 257 * MIB);
    assertThat(cluster.volume("expand", "vol-life", uri(two)).ok().out())
        .contains("volume 2", "now has 256.0 MiB", "128.0 MiB");
    assertThat(cluster.volume("expand", "vol-life", 9).oneLineError())
        .contains("no volume 9", "curvefs volume list");
    assertThat(cluster.volume("list", "vol-life").ok().out())
        .containsSubsequence("1", "default", "199.0 MiB", "256.0 MiB", "ssd", "299.0 MiB");

    try (RandomAccessFile data = new RandomAccessFile(one.toFile(), "rw")) {
      data.seek(8 * MIB);
      data.write(new byte[(int) (4 * MIB)]);
    }
    assertThat(cluster.volume("usage", "vol-life", "--groups", "--map").ok().out())
        .contains("RAFT GROUP", "QUARANTINE", "· free");
    cluster.fs("delete", "vol-life", "--yes").ok();
    assertThat(bytesOnDisk(one)).isLessThanOrEqualTo(2 * MIB);
    requireBlank(one);
    requireBlank(three);
    awaitGone("vol-life");
    cluster.fs("create", "vol-again", "--volume", uri(one)).ok();
    cluster.fs("delete", "vol-again", "--yes").ok();
  }

  @Test
  void a_directory_says_on_which_volumes_the_files_below_it_lie() throws IOException {
    Path disk = file("disk", 200 * MIB);
    Path flash = file("flash", 200 * MIB);
    cluster.fs("create", "vol-kinds", "--volume", uri(disk), "--poolset", "hdd").ok();
    cluster.volume("add", "vol-kinds", uri(flash), "--poolset", "ssd").ok();
    Mount mount = cluster.mount("vol-kinds");
    String write = "head -c 8M /dev/urandom | dd of=%s bs=1M iflag=fullblock conv=fsync";
    Shell.bash(
        mount.root(),
        "mkdir fast; setfattr -n curvefs.poolset -v ssd fast; mkdir fast/below; "
            + write.formatted("fast/below/file"));
    assertThat(bytesOnDisk(flash)).isGreaterThanOrEqualTo(8 * MIB);
    assertThat(bytesOnDisk(disk)).isLessThan(8 * MIB);
    Shell.bash(mount.root(), write.formatted("file"));
    assertThat(bytesOnDisk(disk)).isGreaterThanOrEqualTo(8 * MIB);
    mount.unmount();
    cluster.fs("delete", "vol-kinds", "--yes").ok();
  }

  @Test
  void devices_that_somebody_may_need_are_not_formatted() throws IOException {
    Path used = file("used", 130 * MIB);
    restore(used, "somebody's bytes".getBytes(java.nio.charset.StandardCharsets.UTF_8));
    byte[] before = beginning(used);
    assertThat(createError("vol-used", "--volume", uri(used))).contains(uri(used), "--force");
    assertThat(beginning(used)).isEqualTo(before);
    cluster.fs("create", "vol-used", "--volume", uri(used), "--force").ok();

    byte[] header = beginning(used);
    assertThat(createError("vol-thief", "--volume", uri(used), "--force"))
        .contains("volume 1 of file system 'vol-used'", "curvefs volume set");
    Path other = file("other", 130 * MIB);
    assertThat(cluster.volume("add", "vol-used", uri(other) + "," + uri(used) + "/../used").exit())
        .isNotZero();
    Path link = Files.createSymbolicLink(dir.resolve("link"), used);
    assertThat(cluster.volume("add", "vol-used", uri(link), "--force").oneLineError())
        .contains("volume 1 of file system 'vol-used'");
    assertThat(beginning(used)).isEqualTo(header);
    Path otherLink = Files.createSymbolicLink(dir.resolve("otherLink"), other);
    assertThat(createError("vol-twice", "--volume", uri(other) + "," + uri(otherLink)))
        .contains("is the same device as");
    requireBlank(other);
    cluster.fs("delete", "vol-used", "--yes").ok();
  }

  @Test
  void headers_of_an_attempt_that_failed_are_taken_back_and_those_of_one_that_died_are_known()
      throws IOException {
    Path device = file("device", 130 * MIB);
    assertThat(createError("Bad_Name", "--volume", uri(device))).contains("lower-case");
    requireBlank(device);
    assertThat(createError("vol-q", "--volume", uri(device), "--quarantine", "0"))
        .contains("--quarantine");
    requireBlank(device);

    cluster.fs("create", "vol-died", "--volume", uri(device)).ok();
    byte[] header = beginning(device);
    cluster.fs("delete", "vol-died", "--yes").ok();
    awaitGone("vol-died");
    restore(device, header);
    assertThat(createError("vol-other", "--volume", uri(device))).contains("--force");
    cluster.fs("create", "vol-died", "--volume", uri(device)).ok();
    Files.delete(device);
    assertThat(cluster.fs("delete", "vol-died", "--yes").err()).contains(uri(device), "--force");
  }

  @Test
  void what_is_wrong_with_a_command_is_said_with_the_remedy() throws IOException {
    assertThat(createError("vol-bad")).contains("--bucket or --volume");
    assertThat(createError("vol-bad", "--bucket", "b", "--volume", "file:///x"))
        .contains("--bucket or --volume");
    assertThat(createError("vol-bad", "--volume", "nonsense")).contains("'nonsense'", "nbd://");
    assertThat(createError("vol-bad", "--volume", uri(dir.resolve("absent")))).contains("absent");
    assertThat(createError("vol-bad", "--volume", uri(file("small", 100 * MIB))))
        .contains("100.0 MiB", "at least 129.0 MiB");
    assertThat(createError("vol-bad", "--volume", "file:///x,file:///x")).isNotEmpty();

    assertThat(cluster.volume("list", onBucket).oneLineError()).contains("not on volumes");
    assertThat(cluster.volume("add", onBucket, "file:///x").oneLineError()).contains("a bucket");
    assertThat(cluster.volume("expand", onBucket).oneLineError()).contains("nothing to expand");
    assertThat(cluster.volume("usage", onBucket).oneLineError()).contains("not on volumes");
    assertThat(cluster.volume("defrag", onBucket).oneLineError()).contains("not on volumes");
    assertThat(cluster.volume("defrag", "nosuch").oneLineError()).contains("'nosuch'");
    assertThat(cluster.volume("defrag", "nosuch", "--bandwidth", "fast").oneLineError())
        .contains("--bandwidth=fast");
    assertThat(cluster.fsck(onBucket).ok().out()).contains("every object exists");
    assertThat(cluster.volume("list", "nosuch").oneLineError()).contains("no file system 'nosuch'");
  }
}
