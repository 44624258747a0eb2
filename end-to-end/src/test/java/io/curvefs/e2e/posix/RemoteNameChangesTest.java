package io.curvefs.e2e.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** No system call fails with ESTALE because another host has changed a name. */
@Timeout(300)
@Tag("extended")
class RemoteNameChangesTest {
  /** Each script gets the paths {@code a} and {@code b} of one directory on two mounts. */
  private static final String PRELUDE =
      """
      import ctypes, errno, os, sys, threading
      a, b = (path + '/' for path in sys.argv[1:])
      def outcome(call, *arguments):
          try:
              call(*arguments)
              return 'ok'
          except OSError as error:
              return errno.errorcode[error.errno]
      def make(*paths):
          for path in paths:
              os.makedirs(a + path)
      def race(rounds, *calls):
          seen = set()
          def repeat(call):
              for _ in range(rounds):
                  seen.add(outcome(call))
          threads = [threading.Thread(target=repeat, args=(call,)) for call in calls]
          for thread in threads: thread.start()
          for thread in threads: thread.join()
          return seen
      """;

  private static Mount here;
  private static Mount there;
  private static int tests;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem);
    there = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(here, there);
  }

  private static String python(String script) throws IOException {
    String name = "test-" + ++tests;
    Files.createDirectory(here.path(name));
    return Shell.bash(
        here.path(name),
        "python3 -I - '%s' '%s' << 'END'\n%s%s\nEND"
            .formatted(here.path(name), there.path(name), PRELUDE, script));
  }

  @Test
  void a_moved_directory_can_be_moved_again_replaced_and_exchanged() throws IOException {
    String script =
        """
        make('queued/job/part', 'queued/back', 'queued/target', 'queued/x', 'running', 'done/new', 'done/y')
        for name in 'job', 'back', 'target', 'x':
            os.rename(b + 'queued/' + name, b + 'running/' + name)
        print(outcome(os.rename, a + 'running/job', a + 'done/job'),
              outcome(os.rename, a + 'done/job/part', a + 'done/part'),
              outcome(os.rename, a + 'running/back', a + 'queued/back'),
              outcome(os.rename, a + 'done/new', a + 'running/target'),
              ctypes.CDLL(None).renameat2(-100, (a + 'running/x').encode(), -100, (a + 'done/y').encode(), 2))
        for step in range(8):
            host, places = (a, b)[step % 2], ('queued', 'running', 'done')
            os.rename(host + places[step % 3] + '/back', host + places[(step + 1) % 3] + '/back')
        print(sorted(os.listdir(b + 'done')))
        """;

    assertThat(python(script)).isEqualTo("ok ok ok ok 0\n['back', 'job', 'part', 'y']\n");
  }

  @Test
  void a_working_directory_stays_usable_when_both_hosts_move_it() throws IOException {
    String script =
        """
        make('queued/job', 'running', 'done', 'archive')
        os.chdir(a + 'queued/job')
        os.rename(b + 'queued/job', b + 'running/job')
        print(outcome(os.rename, a + 'running/job', a + 'done/job'))
        open('result', 'w').close()
        print(os.listdir(a + 'done/job'), os.path.samefile('.', a + 'done/job'))
        os.chdir(a + 'done/job')
        os.rename(a + 'done/job', a + 'archive/job')
        os.stat(a + 'archive/job')
        print(os.getcwd() == a + 'archive/job')
        """;

    assertThat(python(script)).isEqualTo("ok\n['result'] True\nTrue\n");
  }

  @Test
  void moved_directories_stay_usable_and_movable_after_a_crash_of_the_worker() throws IOException {
    String script =
        """
        make('queued/job/part', 'queued/late', 'running', 'done')
        old = os.open(a + 'queued/job', os.O_RDONLY)
        os.rename(b + 'queued/job', b + 'running/job')
        os.chdir(a + 'running/job/part')
        os.rename(b + 'queued/late', b + 'running/late')
        os.kill(%d, 9)
        os.stat(a + 'running/job/part')
        print(os.getcwd() == a + 'running/job/part',
              outcome(os.rename, a + 'running/late', a + 'done/late'),
              outcome(os.rename, a + 'running/job', a + 'done/job'))
        os.setxattr('.', 'user.state', b'done')
        print(os.getcwd() == a + 'done/job/part', os.listdir(old), os.listdir('..'),
              os.getxattr(b + 'done/job/part', 'user.state'),
              os.stat('.').st_ino == os.stat(b + 'done/job/part').st_ino)
        """
            .formatted(here.pid());

    assertThat(python(script)).isEqualTo("True ok ok\nTrue ['part'] ['part'] b'done' True\n");
  }

  @Test
  void directories_that_have_swapped_ancestry_can_be_resolved_and_moved() throws IOException {
    String script =
        """
        make('outer/inner', 'other')
        os.chdir(a + 'outer/inner')
        os.rename(b + 'outer/inner', b + 'inner')
        os.rename(b + 'outer', b + 'inner/outer')
        print(outcome(os.stat, 'outer'), outcome(os.rename, a + 'inner', a + 'other/inner'),
              outcome(os.rename, a + 'other/inner', a + 'other/inner/outer/loop'),
              outcome(os.rename, a + 'other/inner/outer', a + 'outer'))
        """;

    assertThat(python(script)).isEqualTo("ok ok EINVAL ok\n");
  }

  @Test
  void a_directory_that_another_host_has_removed_gives_enoent() throws IOException {
    String script =
        """
        make('gone')
        os.chdir(a + 'gone')
        os.rmdir(b + 'gone')
        print(outcome(os.mkdir, 'x'), outcome(os.stat, 'x'), outcome(open, 'x', 'w'),
              outcome(os.symlink, 'x', 'y'), outcome(os.chmod, '.', 0o700),
              outcome(os.listdir, '.') in ('ok', 'ENOENT'))
        """;

    assertThat(python(script)).isEqualTo("ENOENT ENOENT ENOENT ENOENT ENOENT True\n");
  }

  /** opendir(3) calls fstat after its open, and Linux does not retry that after ESTALE. */
  @Test
  void an_open_directory_that_another_host_has_removed_has_no_links() throws IOException {
    String script =
        """
        make('gone')
        directory = os.open(a + 'gone', os.O_RDONLY)
        os.rmdir(b + 'gone')
        AT_EMPTY_PATH, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS = 0x1000, 0x2000, 0x7ff
        print(ctypes.CDLL(None).statx(directory, b'', AT_EMPTY_PATH | AT_STATX_FORCE_SYNC,
                                      STATX_BASIC_STATS, ctypes.create_string_buffer(256)))
        print(os.fstat(directory).st_nlink, outcome(os.stat, a + 'gone'))
        """;

    assertThat(python(script)).isEqualTo("0\n0 ENOENT\n");
  }

  @Test
  void an_open_with_o_creat_succeeds_while_another_host_creates_and_removes_the_name()
      throws IOException {
    String script =
        """
        def cycle(path, flags):
            os.close(os.open(path, os.O_CREAT | flags))
            assert outcome(os.unlink, path) in ('ok', 'ENOENT')
        print(race(150, lambda: cycle(a + 'f', os.O_WRONLY | os.O_TRUNC), lambda: cycle(b + 'f', os.O_RDWR | os.O_APPEND)))
        """;

    assertThat(python(script)).isEqualTo("{'ok'}\n");
  }

  @Test
  void calls_in_a_directory_that_keeps_being_removed_never_get_estale() throws IOException {
    String script =
        """
        seen = race(100, lambda: (outcome(os.mkdir, b + 'd'), os.rmdir(b + 'd')),
                    lambda: (os.mkdir(a + 'd/x'), os.rmdir(a + 'd/x')),
                    lambda: os.listdir(a + 'd'), lambda: os.utime(a + 'd'))
        print(seen - {'ok', 'ENOENT', 'ENOTEMPTY'})
        """;

    assertThat(python(script)).isEqualTo("set()\n");
  }
}
