package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Requests in flight survive a worker without FUSE_NOTIFY_RESEND, as before Linux 6.9. */
@Timeout(300)
@Tag("extended")
class RequestReplayTest {
  private static final Duration SOON = Duration.ofMinutes(2);

  private static Cluster cluster;
  private static Mount mount;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1);
    cluster.createFileSystem(Storage.BUCKET, "fs");
    mount = cluster.unmounted("fs");
    Shell.run("mkdir", "-p", mount.root()).ok();
    launch("");
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  private static void launch(String arguments) {
    String script =
        """
        CURVEFS_JAVA_FLAGS+=' -Dcurvefs.fuse.resend=false -Dcurvefs.fuse.kernel_release=5.15' \
          %s %s/fs %s %s \
          -o cache_size=0,write_buffer=16M,attr_timeout=600,log_file=replay.log
        """;
    Shell.bash(
        cluster.directory(),
        script.formatted(Checkout.MOUNT, cluster.addresses(), mount.root(), arguments));
  }

  @Test
  void another_mount_has_a_mapped_file_synced_also_after_a_crash() {
    Mount other = cluster.mount("fs");
    try (Python program = opened("mapped")) {
      // The mapping stays, so only a sync makes a new kernel write it back.
      program.run("import ctypes; libc = ctypes.CDLL(None); libc.mmap.restype = ctypes.c_void_p");
      program.run("os.ftruncate(f, 1); at = libc.mmap(None, 1, 3, 1, f, 0); os.close(f)");
      program.run("_ = ctypes.memset(at, ord('a'), 1)");
      assertThat(Shell.run("cat", other.path("mapped")).ok().out()).isEqualTo("a");

      mount.killWorker();
      mount.awaitServing();

      program.run("_ = ctypes.memset(at, ord('b'), 1)");
      assertThat(Shell.run("cat", other.path("mapped")).ok().out()).isEqualTo("b");
    }
    other.unmount();
  }

  private static Python opened(String name) {
    Python program = new Python("import fcntl, os, signal\n");
    program.run("f = os.open('%s', os.O_RDWR | os.O_CREAT)".formatted(mount.path(name)));
    return program;
  }

  private static void waitForLock(Python program) {
    double before = flockRequests();
    program.begin("fcntl.flock(f, fcntl.LOCK_EX)");
    Await.until("the lock request", SOON, () -> flockRequests() > before);
  }

  private static double flockRequests() {
    return mount.counted(name -> name.equalsIgnoreCase("curvefs.fuse.operations{operation=flock}"));
  }

  private static void awaitInState(ProcessHandle supervisor, String text) {
    String state = "/proc/" + supervisor.pid() + "/fd/8";
    Await.until(
        text + " in the state", SOON, () -> Shell.run("grep", "-qaF", text, state).exit() == 0);
  }

  @Test
  @Tag("long")
  void readers_and_changes_of_names_get_no_error_from_a_crash() {
    Path load = Checkout.HOME.resolve("end-to-end/src/test/resources/restarts/kill_under_load.py");

    assertThat(Shell.run("python3", load, mount.root(), "STOP,KILL").ok().out())
        .isEqualTo("errors after STOP,KILL: {}\n");
  }

  @Test
  @Tag("long")
  void lock_waiters_survive_a_crash_a_new_supervisor_and_an_upgrade_and_can_be_interrupted() {
    try (Python holder = opened("contended");
        Python waiter = opened("contended");
        Python interrupted = opened("contended")) {
      holder.run("fcntl.flock(f, fcntl.LOCK_EX)");
      interrupted.run("_ = signal.signal(signal.SIGUSR1, lambda *_: 1 / 0)");
      waitForLock(waiter);
      waitForLock(interrupted);

      mount.killWorker();
      ProcessHandle supervisor = mount.supervisor();
      launch("--take-over");
      Mount.awaitEnd(supervisor);
      mount.upgrade().ok();

      Shell.run("kill", "-USR1", interrupted.pid()).ok();
      assertThat(interrupted.answer()).startsWith("ZeroDivisionError");
      assertThat(waiter.hasAnswered()).isFalse();
      holder.run("fcntl.flock(f, fcntl.LOCK_UN)");
      assertThat(waiter.answer()).isEqualTo("ok");
    }
  }

  @Test
  void of_long_requests_a_write_fails_and_another_is_applied_once() {
    ProcessHandle supervisor = mount.supervisor();
    ProcessHandle worker = ProcessHandle.of(mount.pid()).orElseThrow();
    try (Python filler = opened("filler");
        Python writer = opened("written");
        Python setter = opened("attributes")) {
      writer.run("_ = os.write(f, b'flushed'), os.fsync(f)");
      setter.run("data = bytes(3000) + b'end-of-value' * 2");
      try {
        Shell.run("kill", "-STOP", cluster.s3().pid()).ok();
        filler.begin("os.write(f, bytes(16 << 20))");
        Await.until(
            "a full write buffer",
            SOON,
            () -> mount.counted("curvefs.write.buffer.bytes.used") >= 16 << 20);
        writer.begin("os.write(f, b'blocked-write' * 200)");
        awaitInState(supervisor, "blocked-write");
        Shell.run("kill", "-STOP", cluster.metaserver(1).pid()).ok();
        setter.begin("os.setxattr(f, 'user.long', data, os.XATTR_CREATE)");
        awaitInState(supervisor, "end-of-value");
        worker.destroyForcibly();
        Mount.awaitEnd(worker);
      } finally {
        Shell.run("kill", "-CONT", cluster.s3().pid(), cluster.metaserver(1).pid()).ok();
      }

      assertThat(writer.answer()).isEqualTo("EIO");
      assertThat(setter.answer()).isEqualTo("ok");
      assertThat(setter.ask("os.getxattr(f, 'user.long') == data")).isEqualTo("True");
      assertThat(mount.path("written")).hasContent("flushed");
    }
  }
}
