package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** How workers follow each other, and how a supervised mount ends. */
@Timeout(300)
@Tag("extended")
class SupervisorTest {
  private static final Duration SOON = Duration.ofMinutes(2);

  private static Cluster cluster;

  /** Holds the locks for which programs in the mounts under test wait. */
  private static Mount other;

  @TempDir Path directory;
  private final List<Python> programs = new ArrayList<>();

  @BeforeAll
  static void start() {
    cluster = SharedCluster.get();
    other = cluster.mount(SharedCluster.newFileSystem(), "norestart");
  }

  @AfterAll
  static void stop() {
    other.unmount();
  }

  @AfterEach
  void endPrograms() {
    programs.forEach(Python::close);
    programs.clear();
  }

  private static String source() {
    return cluster.addresses() + "/" + other.fileSystem();
  }

  /** Runs mount.curvefs for a mount, with variables in its environment. */
  private Shell.Result launch(Mount mount, String variables, String arguments) {
    Shell.run("mkdir", "-p", mount.root()).ok();
    return Shell.tryBash(
        directory,
        "%s %s %s %s -o cache_size=0,log_file=log %s"
            .formatted(variables, Checkout.MOUNT, source(), mount.root(), arguments));
  }

  /** The helper of an updated JDK refuses to start programs for a JVM of the old version. */
  @Test
  @Tag("long")
  void a_mount_unmounts_itself_after_a_java_update() {
    String copyJdk =
        """
        cp -as "$(readlink -f '%s')" jdk
        for file in bin/java lib/libjli.so lib/server/libjvm.so lib/jspawnhelper; do
          cp --remove-destination "$(readlink -f "jdk/$file")" "jdk/$file"
        done
        """;
    Shell.bash(directory, copyJdk.formatted(System.getProperty("java.home")));
    Mount mount = cluster.unmounted(other.fileSystem());
    launch(mount, "JAVA_HOME=$PWD/jdk", "-o norestart").ok();
    ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
    assertThat(process.info().command().orElseThrow()).endsWith("/jdk/bin/java");
    Shell.bash(directory, "cp --remove-destination /bin/false jdk/lib/jspawnhelper");

    process.destroy();
    Mount.awaitEnd(process);

    assertThat(mount.isMounted()).isFalse();
  }

  private Mount mountWith(String variables) {
    Mount mount = cluster.unmounted(other.fileSystem());
    launch(mount, variables, "").ok();
    return mount;
  }

  private Python opened(Mount mount, String name) {
    Python program = new Python("import fcntl, os\n");
    programs.add(program);
    program.run("f = os.open('%s', os.O_RDWR | os.O_CREAT)".formatted(mount.path(name)));
    return program;
  }

  /** Returns a program whose lock request the mount has read and not answered. */
  private Python waiter(Mount mount, String name) {
    Python waiter = opened(mount, name);
    double before = lockRequests(mount);
    waiter.begin("fcntl.flock(f, fcntl.LOCK_EX)");
    Await.until("the lock request", SOON, () -> lockRequests(mount) > before);
    return waiter;
  }

  private static double lockRequests(Mount mount) {
    return mount.counted(name -> name.contains("operation=SET_LOCK"));
  }

  private static void assertRestartsAreShown(Mount mount, int crashes, int upgrades) {
    assertThat(mount.statistics())
        .containsEntry("curvefs.restarts{cause=crash}", (double) crashes)
        .containsEntry("curvefs.restarts{cause=upgrade}", (double) upgrades);
    JsonNode clients =
        JsonMapper.shared()
            .readTree(cluster.run(List.of("clients", mount.fileSystem(), "--json")).ok().out());
    assertThat(clients)
        .filteredOn(client -> client.get("pid").asLong() == mount.pid())
        .singleElement()
        .satisfies(
            client -> {
              assertThat(client.get("crashes").asInt()).isEqualTo(crashes);
              assertThat(client.get("upgrades").asInt()).isEqualTo(upgrades);
            });
  }

  private static void assertDead(Mount mount) {
    assertThat(Shell.run("stat", "-f", mount.root()).err()).contains("not connected");
  }

  @Test
  void a_request_in_flight_survives_a_crash_failed_upgrades_and_a_new_supervisor()
      throws IOException {
    Python holder = opened(other, "resent");
    holder.run("fcntl.flock(f, fcntl.LOCK_EX)");
    Mount mount = cluster.unmounted(other.fileSystem());
    launch(mount, "PATH=" + mount.path("bin") + ":$PATH", "").ok();
    ProcessHandle supervisor = mount.supervisor();
    Python waiter = waiter(mount, "resent");

    mount.killWorker();
    long restarted = mount.pid();
    assertThat(directory.resolve("log")).content().contains("killed by signal 9; restarting");

    assertRestartsAreShown(mount, 1, 0);

    assertThat(mount.upgrade("ro").oneLineError()).contains("option ro cannot change");
    assertThat(mount.pid()).as("after a failure before the pause").isEqualTo(restarted);
    try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      assertThat(mount.upgrade("metrics=127.0.0.1:" + taken.getLocalPort()).oneLineError())
          .contains("continues as before", "option metrics");
      assertThat(mount.pid()).as("after a failure in the pause").isNotEqualTo(restarted);
      assertThat(
              launch(mount, "", "--take-over -o metrics=127.0.0.1:" + taken.getLocalPort()).exit())
          .isEqualTo(32);
    }
    assertThat(mount.supervisor()).isEqualTo(supervisor);

    launch(mount, "", "--take-over").ok();
    Mount.awaitEnd(supervisor);
    assertRestartsAreShown(mount, 1, 3); // a failed handover that paused the mount counts too
    assertThat(waiter.hasAnswered()).isFalse();
    holder.close();
    assertThat(waiter.answer()).isEqualTo("ok");

    endPrograms();
    ProcessHandle second = mount.supervisor();
    second.destroy();
    Mount.awaitEnd(second);
    assertThat(mount.isMounted()).isFalse();
  }

  @Test
  @Tag("long")
  void before_linux_4_20_an_upgrade_keeps_a_waiter_and_a_crash_fails_it() {
    Python holder = opened(other, "old-kernel");
    holder.run("fcntl.flock(f, fcntl.LOCK_EX)");
    Mount mount =
        mountWith("CURVEFS_JAVA_FLAGS+=' -Dcurvefs.fuse.resend=false -Dcurvefs.fuse.replay=false'");
    Python kept = waiter(mount, "old-kernel");
    mount.upgrade("access_log=" + directory.resolve("access")).ok();
    holder.run("fcntl.flock(f, fcntl.LOCK_UN)");
    assertThat(kept.answer()).isEqualTo("ok");
    kept.run("fcntl.flock(f, fcntl.LOCK_UN)");

    holder.run("fcntl.flock(f, fcntl.LOCK_EX)");
    Python failed = waiter(mount, "old-kernel");
    mount.killWorker();
    assertThat(failed.answer()).isEqualTo("ECONNABORTED");
    assertThat(Shell.run("getfattr", "-n", "curvefs.access_log", mount.root()).ok().out())
        .as("the options of the upgrade, after the crash")
        .contains(directory.resolve("access").toString());

    endPrograms();
    ProcessHandle supervisor = mount.supervisor();
    mount.unmount();
    Mount.awaitEnd(supervisor);
  }

  @Test
  void the_supervisor_gives_up_if_no_successor_starts_and_waiting_programs_fail()
      throws IOException {
    Python holder = opened(other, "given-up");
    holder.run("fcntl.flock(f, fcntl.LOCK_EX)");
    Path flags = Files.writeString(directory.resolve("flags"), "");
    Mount mount = mountWith("CURVEFS_CRASHES_MAX=3 CURVEFS_JAVA_FLAGS+=' @" + flags + "'");
    ProcessHandle supervisor = mount.supervisor();
    Python waiter = waiter(mount, "given-up");

    Files.writeString(flags, "-XX:+NoSuchFlag");
    assertThat(mount.upgrade().oneLineError()).contains("exited with status 1");
    mount.killWorker();
    assertThat(waiter.answer()).isEqualTo("ECONNABORTED");
    Mount.awaitEnd(supervisor);
    assertDead(mount);
    assertThat(directory.resolve("log"))
        .content()
        .contains("NoSuchFlag", "restarting it in 1 s", "giving up after 3");
    Shell.run("umount", "-l", mount.root()).ok();
  }

  /** A mount that has to drop the pages of a file, while a read of them waits for the store. */
  private final class StalledInvalidation implements AutoCloseable {
    final Cluster own;
    final Mount mount;
    final ProcessHandle worker;
    final Python reader;
    final Python locker;

    StalledInvalidation(Cluster own, String option, boolean blocksInKernel) {
      this.own = own;
      own.createFileSystem(Storage.BUCKET, "fs", Cluster.NO_SMALL_WRITES);
      Mount writer = own.mount("fs", "cache_size=0");
      Shell.bash(writer.root(), "echo content > stuck");
      mount = own.unmounted("fs", option);
      mount.addJavaFlags("-Dcurvefs.fuse.ignore_reads=" + blocksInKernel);
      mount.mount();
      worker = ProcessHandle.of(mount.pid()).orElseThrow();
      reader = opened(mount, "stuck");
      locker = opened(mount, "stuck");
      own.s3().signal("STOP");
      reader.begin("os.pread(f, 4, 0)");
      Await.until("the read", SOON, () -> isBlocked(reader.pid(), "*"));
      Shell.bash(writer.root(), "truncate -s 6 stuck");
      locker.begin("fcntl.flock(f, fcntl.LOCK_EX)");
      Await.until(
          "the lock", SOON, () -> Shell.tryBash(writer.root(), "flock -n stuck true").exit() == 1);
      Await.until(
          "the invalidation", SOON, () -> isBlocked(worker.pid(), "fuse-notify") == blocksInKernel);
    }

    void killMount() {
      MountSupervisor.of(worker).ifPresent(ProcessHandle::destroyForcibly);
      worker.destroyForcibly();
    }

    @Override
    public void close() {
      own.s3().signal("CONT");
      Shell.run("umount", "--force", "--lazy", "--no-canonicalize", mount.root());
      endPrograms();
    }
  }

  /** The thread cannot exit before the successor, which needs the journal, has served the read. */
  @Test
  @Tag("long")
  void a_worker_that_is_killed_while_it_invalidates_pages_does_not_block_its_successor() {
    try (Cluster own = new Cluster(1);
        StalledInvalidation stalled = new StalledInvalidation(own, "writeback", true)) {
      stalled.worker.destroyForcibly();
      Await.until("the successor", SOON, () -> stalled.mount.log().contains("served again"));
      own.s3().signal("CONT");

      assertThat(stalled.reader.answer()).isEqualTo("b'cont'");
      assertThat(stalled.locker.answer()).isEqualTo("ok");
      Mount.awaitEnd(stalled.worker);
    }
  }

  @Test
  @Tag("long")
  void a_mount_that_is_killed_while_it_invalidates_pages_fails_its_callers() {
    try (Cluster own = new Cluster(1);
        StalledInvalidation stalled = new StalledInvalidation(own, "rw", false)) {
      stalled.killMount();

      Mount.awaitEnd(stalled.worker);
      assertThat(stalled.reader.answer()).isIn("ENOTCONN", "ECONNABORTED", "EIO");
      assertDead(stalled.mount);
    }
  }

  /** A reader that survives may repeat its read before the notification gets the page. */
  @Test
  @Tag("long")
  void a_killed_mount_whose_notification_is_blocked_in_the_kernel_ends_with_its_readers() {
    try (Cluster own = new Cluster(1);
        StalledInvalidation stalled = new StalledInvalidation(own, "norestart", true)) {
      stalled.killMount();
      ProcessHandle.of(stalled.reader.pid()).ifPresent(ProcessHandle::destroyForcibly);

      Mount.awaitEnd(stalled.worker);
      assertDead(stalled.mount);
    }
  }

  /** Whether a thread whose name matches a shell pattern is in uninterruptible sleep. */
  private static boolean isBlocked(long pid, String name) {
    String script = "[[ $(cat /proc/%d/task/*/stat) == *'('%s') D '* ]]".formatted(pid, name);
    return Shell.tryBash(Path.of("/"), script).exit() == 0;
  }

  @Test
  void a_mount_with_norestart_has_no_supervisor_and_says_why_it_cannot_be_upgraded() {
    assertThat(MountSupervisor.of(ProcessHandle.of(other.pid()).orElseThrow())).isEmpty();
    assertThat(InProcessCommand.curvefs("upgrade", directory).oneLineError())
        .contains("not a CurveFS mount point");
    assertThat(other.upgrade().oneLineError()).contains("no supervisor", "norestart");
    assertThat(launch(other, "", "--take-over").oneLineError())
        .contains("cannot take over", "norestart");
  }
}
