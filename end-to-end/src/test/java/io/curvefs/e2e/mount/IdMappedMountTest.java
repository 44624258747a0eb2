package io.curvefs.e2e.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The mount option idmap, with id-mapped mounts made as a container runtime makes them. */
@Timeout(300)
@Tag("extended")
class IdMappedMountTest {
  /** A pod's ids 0 to 65535 are 100000 and up on the host. */
  private static final String DEFINITIONS =
      """
      import ctypes, errno, os, struct
      libc = ctypes.CDLL(None, use_errno=True)
      NEWUSER, CWD, EMPTY_PATH = 0x10000000, -100, 0x1000
      def check(result):
          if result < 0: raise OSError(ctypes.get_errno(), '')
          return result
      def user_namespace():
          ready, done = os.pipe(), os.pipe()
          child = os.fork()
          if child == 0:
              os.close(done[1]); libc.unshare(NEWUSER)
              os.write(ready[1], b'.'); os.read(done[0], 1); os._exit(0)
          os.read(ready[0], 1)
          for ids in 'uid_map', 'gid_map':
              with open(f'/proc/{child}/{ids}', 'w') as file: file.write('0 100000 65536')
          users = os.open(f'/proc/{child}/ns/user', os.O_RDONLY)
          os.close(done[1]); os.waitpid(child, 0)
          return users
      users = user_namespace()
      def map_ids(path):
          global view
          view = check(libc.syscall(428, CWD, path.encode(), 1))  # open_tree, OPEN_TREE_CLONE
          idmap = struct.pack('4Q', 0x100000, 0, 0, users)
          check(libc.syscall(442, view, b'', EMPTY_PATH, idmap, ctypes.c_size_t(32)))  # mount_setattr
      def attach(path):
          check(libc.syscall(429, view, b'', CWD, path.encode(), 4))  # move_mount
      def run_as(uid, code, in_pod):
          child = os.fork()
          if child == 0:
              try:
                  if in_pod: os.fchdir(view); check(libc.setns(users, NEWUSER))
                  os.setuid(0)  # only a change from the namespace's root drops capabilities
                  os.setgroups([77]); os.setgid(uid); os.setuid(uid)
                  exec(code)
              except OSError as e: os._exit(e.errno)
              except BaseException: os._exit(255)
              os._exit(0)
          status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
          return errno.errorcode.get(status, status) if status else None
      def pod(uid, code): return run_as(uid, code, True)
      def host(uid, code): return run_as(uid, code, False)
      DROP = "os.getxattr('.', 'curvefs.drop_caches.memory')"
      TICKET = "os.getxattr('.', 'system.curvefs.tree.ticket')"
      """;

  private static Mount mount;

  @TempDir Path logs;

  @BeforeAll
  static void mount() {
    Mount created = SharedCluster.get().unmounted(SharedCluster.newFileSystem(), "idmap");
    Shell.Result result = created.tryMount();
    assumeFalse(result.err().contains("option idmap needs Linux"));
    result.ok();
    mount = created;
    Shell.bash(mount.root(), "chmod 755 .");
  }

  @AfterAll
  static void unmount() {
    if (mount != null) {
      mount.unmount();
    }
  }

  private static Python mapped() {
    Python python = new Python(DEFINITIONS);
    python.run("os.chdir('%s'); map_ids('.')".formatted(mount.root()));
    return python;
  }

  @Test
  void files_have_the_ids_that_the_pod_sees() {
    try (Python python = mapped()) {
      python.run("pod(0, \"os.mkdir('home'); os.chown('home', 1000, 5); os.mknod('key', 0o600)\")");
      python.run(
          "pod(1000, \"os.close(os.open('home/a', os.O_CREAT)); os.symlink('a', 'home/l')\")");
      python.run(
          "pod(1000, \"os.rename('home/a', 'home/b'); assert os.stat('home/b')[4] == 1000\")");
      assertThat(python.ask("pod(1001, \"os.unlink('home/b')\")")).isEqualTo("EACCES");
      assertThat(python.ask("pod(1000, \"open('key')\")")).isEqualTo("EACCES");
      python.run("pod(0, \"os.chmod('home/b', 0o6777)\")");
      python.run("pod(1001, \"os.write(os.open('home/b', os.O_WRONLY), b'new')\")");
    }
    assertThat(Shell.bash(mount.root(), "stat -c %u:%g key home home/l; stat -c '%u %a' home/b"))
        .isEqualTo("0:0\n1000:5\n1000:1000\n1000 777\n");
    assertThat(mount.path("home/b")).hasContent("new");
  }

  @Test
  void callers_whose_ids_may_be_mapped_have_no_privileges(@TempDir Path view) {
    try (Python python = mapped()) {
      python.run("os.mknod('marked'); os.setxattr('marked', 'trusted.a', b'')");
      python.run("host(0, \"assert os.listxattr('marked') == ['trusted.a']\")");
      python.run("pod(0, \"assert os.listxattr('marked') == []\")");
      python.run("host(0, DROP)");
      assertThat(python.ask("host(1000, DROP)")).isEqualTo("EACCES");
      assertThat(python.ask("pod(0, DROP), pod(0, TICKET)")).isEqualTo("('EACCES', 'ENXIO')");
      assertThat(python.ask("pod(0, \"os.getxattr('.', 'curvefs.handover.1')\")"))
          .isEqualTo("EACCES");

      python.run("os.chown('.', 0, 77); os.chmod('.', 0o775)");
      python.run("host(1000, DROP) or host(1000, TICKET)");
      python.run("attach('%s')".formatted(view));
      try {
        assertThat(python.ask("host(1000, DROP), host(1000, TICKET), host(0, TICKET)"))
            .isEqualTo("('EACCES', 'ENXIO', None)");
      } finally {
        Shell.run("umount", "-icl", view).ok();
      }
      python.run("os.chmod('.', 0o777)");
      python.run("pod(1000, DROP)");
    } finally {
      Shell.bash(mount.root(), "chown 0:0 .; chmod 755 .");
    }
  }

  @Test
  void a_handover_with_a_wrong_secret_is_refused() throws IOException {
    String prefix = "curvefs-handover-";
    Path directory = Files.createTempDirectory(Path.of("/tmp"), prefix);
    String token = directory.getFileName().toString().substring(prefix.length());
    try (Python python = mapped()) {
      assertThat(
              python.ask("pod(0, \"os.getxattr('.', 'curvefs.handover.%s.1')\")".formatted(token)))
          .isEqualTo("EACCES");
    } finally {
      Files.delete(directory);
    }
  }

  @Test
  void a_mount_without_the_option_cannot_be_mapped() {
    Mount plain = SharedCluster.get().mount(mount.fileSystem());
    try (Python python = new Python(DEFINITIONS)) {
      assertThat(python.ask("map_ids('%s')".formatted(plain.root()))).isEqualTo("EINVAL");
    }
    plain.unmount();
  }

  @OnBuckets("volumes have no warmups")
  @Test
  void commands_work_after_an_upgrade() throws IOException {
    try (Python python = mapped()) {
      mount.upgrade().ok();
      python.run("pod(0, \"os.mkdir('tree')\")");
    }
    Files.writeString(mount.path("tree/a"), "data");
    InProcessCommand.curvefs("warmup", "add", mount.path("tree")).ok();
    InProcessCommand.curvefs("remove", mount.path("tree")).ok();
    assertThat(mount.path("tree")).doesNotExist();
    assertThat(mount.statistics()).isNotEmpty();
  }

  /** As in a rollout of the mounter, the old worker cannot identify the new one. */
  @Test
  @Tag("long")
  void a_worker_in_another_pid_namespace_takes_over_and_trusts_no_thread_id() throws IOException {
    String fileSystem = SharedCluster.newFileSystem();
    Mount taken = SharedCluster.get().mount(fileSystem, "idmap");
    Files.writeString(taken.path("a"), "data\n");
    Path script = logs.resolve("take-over");
    Files.writeString(
        script,
        """
        set -e
        %s %s/%s %s -o idmap,cache_size=0,log_file=%s/log --take-over > /dev/null
        cat %4$s/a
        %s remove %4$s/a 2>&1 || true
        """
            .formatted(
                Checkout.MOUNT,
                SharedCluster.get().addresses(),
                fileSystem,
                taken.root(),
                logs,
                Checkout.CURVEFS));
    try {
      assertThat(
              Shell.inMountNamespace("unshare -pf --mount-proc bash " + script, taken).ok().out())
          .startsWith("data\n")
          .contains("has the option idmap and cannot identify this process");
    } finally {
      Shell.run("umount", "-icl", taken.root()).ok(); // the worker ended with its namespace
    }
  }
}
