package io.curvefs.e2e.smoke;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountTable;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.KubeNode;
import io.curvefs.e2e.fixture.Kubelet;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** System calls on two mounts of a file system, and the ways to mount, restart and unmount it. */
@Timeout(300)
class MountSmokeTest {
  private static final String IMPORTS = "import fcntl, mmap, os\n";

  private static Cluster cluster;
  private static Mount one;
  private static Mount other;

  @BeforeAll
  static void mount() {
    cluster = SharedCluster.get();
    one = cluster.unmounted(SharedCluster.newFileSystem(Storage.BUCKET));
    other = cluster.unmounted(one.fileSystem());
    Mount.mountAll(one, other);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(one, other);
  }

  /** Starts a process that has the file open as {@code fd}. */
  private static Python open(Path file) {
    Python process = new Python(IMPORTS);
    process.run("fd = os.open('%s', os.O_RDWR | os.O_CREAT)".formatted(file));
    return process;
  }

  @Test
  void names_links_and_attributes_are_visible_on_another_mount() {
    Shell.bash(
        one.root(),
        """
        mkdir -p posix/directory posix/removed; cd posix
        echo 'hello world' > draft; mv draft directory/file; truncate -s 5 directory/file
        ln directory/file hard; ln -s directory/file symbolic; mkfifo pipe
        touch unlinked; rm unlinked; rmdir removed
        chmod 640 hard; chown 12:34 hard; touch -d @1000000000 hard
        setfattr -n user.label -v cat hard
        """);

    Path tree = other.path("posix");
    assertThat(Shell.bash(tree, "find . -mindepth 1 -printf '%y %P\\n'").lines())
        .containsExactlyInAnyOrder(
            "d directory", "f directory/file", "f hard", "l symbolic", "p pipe");
    assertThat(tree.resolve("symbolic")).hasContent("hello");
    assertThat(Shell.bash(tree, "stat -c '%a %u:%g %h %s %Y' directory/file"))
        .isEqualTo("640 12:34 2 5 1000000000\n");
    assertThat(Shell.bash(tree, "getfattr --only-values -n user.label hard")).isEqualTo("cat");
    assertThat(Shell.tryBash(tree, "LC_ALL=C rmdir directory").err()).contains("not empty");
  }

  @Test
  void an_open_sees_what_another_mount_has_closed() throws IOException {
    Random random = new Random(1);
    for (int length : new int[] {100, (5 << 20) + 1, 100, 100}) {
      byte[] content = new byte[length];
      random.nextBytes(content);
      Files.write(one.path("rewritten"), content);
      assertThat(Files.readAllBytes(other.path("rewritten"))).isEqualTo(content);
    }
  }

  @Test
  void an_open_file_stays_readable_after_another_mount_removes_it() throws IOException {
    Files.writeString(one.path("unlinked"), "kept");
    try (Python reader = open(one.path("unlinked"))) {
      Files.delete(other.path("unlinked"));
      assertThat(reader.ask("os.pread(fd, 9, 0)")).isEqualTo("b'kept'");
    }
  }

  @Test
  void locks_exclude_processes_on_another_mount() {
    try (Python holder = open(one.path("locked"));
        Python rival = open(other.path("locked"))) {
      holder.run("fcntl.flock(fd, fcntl.LOCK_EX)");
      assertThat(rival.ask("fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)")).isEqualTo("EAGAIN");
      rival.begin("fcntl.flock(fd, fcntl.LOCK_SH)");
      holder.run("fcntl.flock(fd, fcntl.LOCK_UN)");
      assertThat(rival.answer()).isEqualTo("ok");

      String lockTenBytesAt = "fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, %d)";
      holder.run(lockTenBytesAt.formatted(0));
      assertThat(rival.ask(lockTenBytesAt.formatted(9))).isEqualTo("EAGAIN");
      rival.run(lockTenBytesAt.formatted(10));
    }
  }

  @Test
  void an_inherited_acl_admits_only_the_named_user() {
    Shell.bash(one.root(), "mkdir acl; setfacl -dm u:1001:r,o::- acl; echo secret > acl/file");

    String read = "LC_ALL=C setpriv --reuid %d --regid 1000 --clear-groups cat file";
    assertThat(Shell.bash(other.path("acl"), read.formatted(1001))).isEqualTo("secret\n");
    assertThat(Shell.tryBash(other.path("acl"), read.formatted(1002)).oneLineError())
        .contains("Permission denied");
  }

  @Test
  void a_write_to_a_shared_mapping_reaches_another_mount() throws IOException {
    Files.writeString(one.path("mapped"), "old text");
    try (Python writer = open(one.path("mapped"))) {
      writer.run("pages = mmap.mmap(fd, 0); pages[:3] = b'new'; pages.flush()");
      writer.run("pages.close(); os.close(fd)");
    }

    try (Python reader = open(other.path("mapped"))) {
      assertThat(reader.ask("mmap.mmap(fd, 0)[:]")).isEqualTo("b'new text'");
    }
  }

  @Test
  @Covers("upgrade")
  void an_open_file_and_its_lock_survive_a_crash_and_an_upgrade_of_the_worker() {
    try (Python job = open(one.path("survivor"))) {
      job.run("fcntl.flock(fd, fcntl.LOCK_EX); os.write(fd, b'a'); os.fsync(fd)");
      one.killWorker();
      job.run("os.write(fd, b'b'); os.fsync(fd)");
      long restarted = one.pid();

      assertThat(job.ask("os.write(fd, b'c')")).isEqualTo("1");
      assertThat(one.upgrade().ok().out())
          .containsPattern("is upgraded; its version was (\\d\\S+) and is now \\1;")
          .endsWith("; its worker is process " + one.pid() + "\n");

      assertThat(one.pid()).isNotEqualTo(restarted);
      assertThat(Shell.run("flock", "-n", "-E", 75, other.path("survivor"), "true").exit())
          .isEqualTo(75);
      job.run("os.write(fd, b'd'); os.close(fd)");
    }
    assertThat(other.path("survivor")).hasContent("abcd");
  }

  @Test
  @Covers({"mount", "umount"})
  void write_back_acknowledges_without_the_store_and_umount_waits_for_the_upload()
      throws IOException {
    byte[] checkpoint = new byte[1 << 20];
    new Random(2).nextBytes(checkpoint);
    Mount writeBack = cluster.mount(one.fileSystem(), "writeback");

    cluster.s3().signal("STOP");
    try {
      Files.write(writeBack.path("checkpoint"), checkpoint);
      assertThat(writeBack.counted("curvefs.writeback.bytes")).isPositive();
      assertThat(Files.readAllBytes(writeBack.path("checkpoint"))).isEqualTo(checkpoint);
    } finally {
      cluster.s3().signal("CONT");
    }
    writeBack.unmount();

    assertThat(writeBack.isMounted()).isFalse();
    assertThat(Files.readAllBytes(other.path("checkpoint"))).isEqualTo(checkpoint);
  }

  @Test
  void a_read_only_subdirectory_is_mounted_for_the_duration_of_a_command(@TempDir Path local)
      throws IOException {
    Shell.bash(one.root(), "mkdir part; echo inside > part/file");
    Path point = Files.createDirectory(local.resolve("mount"));
    String source = cluster.addresses() + "/" + one.fileSystem();
    String options = "ro,subdir=/part,cache_size=0,mount_wait=120,log_file=" + local.resolve("log");
    String job = "cat $0/file; LC_ALL=C touch $0/new; exit 7";

    Shell.Result result =
        Shell.run(Checkout.MOUNT, source, point, "-o", options, "--", "sh", "-c", job, point);

    assertThat(result.exit()).as(result.err()).isEqualTo(7);
    assertThat(result.out()).isEqualTo("inside\n");
    assertThat(result.err()).contains("Read-only file system");
    assertThat(MountTable.at(point)).isEmpty();
  }

  @Test
  @Covers("csi")
  void the_csi_driver_creates_a_volume_and_publishes_it_to_a_pod() throws IOException {
    String token = SharedCluster.newToken(one.fileSystem());
    try (KubeNode node = new KubeNode(cluster)) {
      node.startMounter();
      node.startDriver();
      try (Kubelet kubelet = new Kubelet(node, token)) {
        String volume = kubelet.create("pvc-1", 4 << 20, Map.of("fileSystem", one.fileSystem()));
        Kubelet.Claim claim = kubelet.stage(volume, "cache_size=0");
        Path target = kubelet.publish(claim, false);

        node.runPod(target, "echo from the pod > result").ok();

        assertThat(kubelet.stats(claim, target).get(0).getTotal()).isEqualTo(4 << 20);
        assertThat(Shell.bash(other.root(), "find . -path '*/pvc-1/result' -exec cat {} +"))
            .isEqualTo("from the pod\n");
        kubelet.release(claim, target);
        assertThat(node.mounts()).isEmpty();
      }
    }
  }
}
