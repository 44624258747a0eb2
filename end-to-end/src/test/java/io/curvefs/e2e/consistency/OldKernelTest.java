package io.curvefs.e2e.consistency;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.ProcessLogs;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.UserModeLinux;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Ordinary programs on a mount in a guest with Linux 6.1, where the mount takes other paths than on
 * a new kernel. The servers and a second mount run outside, because a guest is slow.
 */
@Tag("extended")
@Timeout(300)
class OldKernelTest {
  private static final int ROOT = 0;
  private static final int USER = 61234;

  /** A script that hangs is left behind, because it may be impossible to kill. */
  private static final String DEFINITIONS =
      """
      import subprocess, tempfile
      SIZE = 2 << 20

      def bash(uid, script):
          environment = dict(os.environ, HOME='/nonexistent', XDG_CONFIG_HOME='/nonexistent') if uid else None
          with tempfile.TemporaryFile() as output:
              process = subprocess.Popen(
                  ['bash', '-euo', 'pipefail', '-c', bytes.fromhex(script)], user=uid, group=uid, extra_groups=[],
                  env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
              try: status = process.wait(110)
              except subprocess.TimeoutExpired: status = 'hangs'
              output.seek(0)
              return f'{status}: ' + ' '.join(output.read().decode().split())

      def statistic(name):
          lines = os.getxattr('.', 'curvefs.stats').decode().splitlines()
          return int(float(dict(line.rsplit(maxsplit=1) for line in lines)[name]))

      def map_and_close(name):
          with open(name, 'w+b') as file:
              file.truncate(SIZE)
              return libc.mmap(None, ctypes.c_size_t(SIZE), 3, mmap.MAP_SHARED, file.fileno(), ctypes.c_long(0))

      def fill_and_unmap(address):
          ctypes.memset(address, ord('m'), SIZE)
          libc.munmap(ctypes.c_void_p(address), ctypes.c_size_t(SIZE))

      def send(source, target):
          with open(source, 'rb') as reader, open(target, 'wb') as writer:
              while os.sendfile(writer.fileno(), reader.fileno(), None, SIZE): pass
      """;

  private static final Deque<Runnable> CLEANUPS = new ArrayDeque<>();
  private static Python guest;
  private static Python host;
  private static Path outside;
  private static Path outsideWithoutNotices;
  private static Node store;

  @BeforeAll
  static void start() throws IOException {
    NamespaceNetwork network = new NamespaceNetwork();
    Testbed testbed = new Testbed(network, List.of("meta1"));
    CLEANUPS.push(testbed::close);
    store = testbed.servers().get(Testbed.STORE);
    ProcessLogs.watch(testbed.directory());
    boot(network, testbed.directory());
    String source = testbed.metaserverAddresses() + "/" + testbed.newFileSystem(Storage.BUCKET);
    mountOutside(testbed, source);
    mountInGuest(testbed.directory(), source);
  }

  private static void boot(NamespaceNetwork network, Path shared) {
    List<String> launcher =
        line(network.addTap("guest"), UserModeLinux.LAUNCHER, "--tap", "guest", "--share", shared);
    guest = new Python(launcher, RealPageCache.DEFINITIONS + DEFINITIONS);
    CLEANUPS.push(() -> ProcessHandle.of(guest.pid()).ifPresent(OldKernelTest::halt));
    assertThat(guest.ask("os.uname().release"))
        .as("the kernel of Debian 12's user-mode-linux; see .ci/guest --help")
        .matches(UserModeLinux.OLD_RELEASE);
  }

  private static void halt(ProcessHandle launcher) {
    launcher.destroy();
    Mount.awaitEnd(launcher);
  }

  private static void mountOutside(Testbed testbed, String source) throws IOException {
    outside = mountOutside(testbed, source, "outside", "");
    outsideWithoutNotices = mountOutside(testbed, source, "unleased", ",noleases");
    host = new Python(RealPageCache.DEFINITIONS);
    CLEANUPS.push(host::close);
    host.run("os.chdir('" + outside + "')");
  }

  private static Path mountOutside(Testbed testbed, String source, String name, String options)
      throws IOException {
    Path root = Files.createDirectory(testbed.directory().resolve(name + ".mount"));
    Program mount =
        new Program(
            testbed.launcher("outside"),
            testbed.directory().resolve(name),
            "mounted",
            line(
                "mount",
                source,
                root,
                "--foreground",
                "-o",
                "cache_size=0,mount_wait=120" + options));
    mount.start();
    CLEANUPS.push(() -> Shell.run("umount", "--lazy", "--no-canonicalize", root));
    CLEANUPS.push(mount::kill);
    return root;
  }

  /** The bind mounts let the user run a build that is in a private directory. */
  private static void mountInGuest(Path shared, String source) {
    String script =
        """
        ip address add %1$s dev eth0
        ip link set eth0 up
        mkdir /run/{train,checkout,lib}
        mount --bind %2$s /run/checkout
        mount --bind "$CURVEFS_LIB" /run/lib
        XDG_CONFIG_HOME=%3$s/config %2$s/bin/mount.curvefs %4$s /run/train \
          -o allow_writeback,cache_dir=/var/cache/curvefs,log_file=%3$s/guest.log,mount_wait=120
        chmod 1777 /run/train
        """;
    inGuest(ROOT, script.formatted(NamespaceNetwork.GUEST_ADDRESS, Checkout.HOME, shared, source));
    guest.run("os.environ.update(CURVEFS_LIB='/run/lib', PATH='/run/checkout/bin:/usr/bin')");
    guest.run("os.chdir('/run/train')");
  }

  @AfterAll
  static void stop() {
    while (!CLEANUPS.isEmpty()) {
      CLEANUPS.pop().run();
    }
  }

  /** Runs a script that must succeed, and returns the words of its output on one line. */
  private static String inGuest(int uid, String script) {
    String hex = HexFormat.of().formatHex(script.getBytes(UTF_8));
    String answer = guest.ask("bash(%d, '%s')".formatted(uid, hex));
    assertThat(answer).as("exit status and output of %s", script).startsWith("0: ");
    return answer.substring("0: ".length());
  }

  private static String outside(String script) {
    return Shell.bash(outside, script).strip();
  }

  @Test
  void the_library_for_amx_is_loaded_into_the_kernel_but_not_into_its_programs() {
    String library = "guest-xstate.so";

    assertThat(ProcessHandle.of(guest.pid()).orElseThrow().descendants())
        .anyMatch(
            process ->
                Shell.run("cat", "/proc/" + process.pid() + "/maps").out().contains(library));
    assertThat(inGuest(ROOT, "env; cat /proc/{1,self}/maps")).doesNotContain(library);
  }

  @Test
  void a_program_with_a_file_open_for_reading_and_writing_starts_others() {
    String script =
        """
        cat > parent.py << 'END'
        import multiprocessing, os, pathlib
        def work(method):
            return pathlib.Path('child-' + method).write_text(method)
        if __name__ == '__main__':
            with open('parent.log', 'w+') as log:
                print('started', file=log, flush=True)
                print(os.system('ps ax > /dev/null'))
                for method in 'fork', 'spawn':
                    with multiprocessing.get_context(method).Pool(1) as pool:
                        print(pool.apply(work, [method]))
        END
        python3 -S parent.py
        """;

    assertThat(inGuest(USER, script)).isEqualTo("0 4 5");
    assertThat(outside("cat parent.log child-*")).isEqualTo("started\nforkspawn");
  }

  @Test
  void git_commits_through_a_filter() {
    inGuest(
        USER,
        """
        git init -q --template= repository
        cd repository
        echo '*.bin filter=upper' > .gitattributes
        echo weights > model.bin
        git config filter.upper.clean 'tr a-z A-Z'
        git add .
        git -c user.name=user -c user.email=user@example.com commit -qm first
        """);

    assertThat(outside("export GIT_DIR=repository/.git; git fsck; git show HEAD:model.bin"))
        .isEqualTo("WEIGHTS");
  }

  @Test
  void make_builds_a_program_that_runs_on_both_hosts() {
    String script =
        """
        mkdir build
        cd build
        echo 'int puts(const char *); extern char word[]; int main(void) { puts(word); }' > main.c
        echo 'char word[] = "built";' > word.c
        echo 'main: main.o word.o' > Makefile
        TMPDIR=$PWD make -j2 > make.log 2>&1
        ./main
        """;

    assertThat(inGuest(USER, script)).isEqualTo("built");
    assertThat(outside("build/main")).isEqualTo("built");
  }

  @Test
  void both_hosts_update_a_sqlite_database_in_turn() {
    for (String mode : List.of("delete", "wal")) {
      String sqlite = "sqlite3 " + mode + ".db 'pragma journal_mode=" + mode + "' ";
      inGuest(USER, sqlite + "'create table t(n); insert into t values (1)' '.system true'");
      outside(sqlite + "'insert into t values (2)'");

      assertThat(inGuest(USER, sqlite + "'select sum(n) from t; pragma integrity_check'"))
          .isEqualTo(mode + " 3 ok");
    }
  }

  @Test
  void the_other_host_reads_what_was_written_to_a_mapping_after_the_close() {
    guest.run("fill_and_unmap(map_and_close('unmapped'))");
    assertThat(outside("tr -cd m < unmapped | wc -c")).isEqualTo(guest.ask("SIZE"));

    guest.run("fill_and_unmap(map_and_close('renamed.tmp')); os.rename('renamed.tmp', 'renamed')");
    assertThat(outside("tr -cd m < renamed | wc -c")).isEqualTo(guest.ask("SIZE"));
  }

  @Test
  void mappings_and_sendfile_see_each_version_that_the_other_host_writes() {
    for (int size : List.of(5_000, 1_500_000, 1_500_000, 70_000)) {
      outside("head -c " + size + " /dev/urandom | tee to-send > to-map");
      guest.run("send('to-send', 'sent')");
      guest.run(
          "with open('to-map') as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as pages,"
              + " open('mapped', 'wb') as copy: copy.write(pages)");

      assertThat(outside.resolve("sent")).hasSameBinaryContentAs(outside.resolve("to-send"));
      assertThat(outside.resolve("mapped")).hasSameBinaryContentAs(outside.resolve("to-map"));
    }
  }

  @Test
  void an_append_reaches_an_open_reader_clears_setuid_and_obeys_o_sync() {
    inGuest(USER, "echo one > appended; chmod u+s appended");
    guest.run("log = os.open('appended', os.O_WRONLY | os.O_APPEND | os.O_SYNC)");
    guest.run("tail = os.open('appended', os.O_RDONLY); os.read(tail, 100)");

    assertThat(guest.ask("os.write(log, b'two '), os.read(tail, 100)")).isEqualTo("(4, b'two ')");
    assertThat(outside("cat appended")).isEqualTo("one\ntwo");
    guest.run("os.close(log); os.close(tail)");
    assertThat(inGuest(USER, "echo >> appended; test ! -u appended; echo done")).isEqualTo("done");
  }

  @ParameterizedTest
  @ValueSource(strings = {"O_WRONLY", "O_RDWR"})
  void both_hosts_append_to_one_log_and_lose_no_line(String access) {
    String append = "_ = os.write(log, b'%s %%d\\n' %% i + b'x' * 3000 + b'\\n')";
    String open = "log = os.open('%s', os.%s | os.O_APPEND | os.O_CREAT)";
    try (Python other = new Python("import os\n")) {
      guest.run(open.formatted("shared.log", access));
      other.run(open.formatted(outside.resolve("shared.log"), access));
      String loop = "for i in range(20): %s; i %% 3 or os.fsync(log)";
      other.begin(loop.formatted(append.formatted("new")));
      guest.run(loop.formatted(append.formatted("old")));
      assertThat(other.answer()).isEqualTo("ok");
      guest.run("os.close(log)");
      other.run("os.close(log)");
    }

    String count = "grep -cxE '(old|new) [0-9]+' shared.log; grep -cx 'x\\{3000\\}' shared.log";
    assertThat(inGuest(USER, count)).isEqualTo("40 40");
    assertThat(outside("sort -u shared.log | wc -l; rm shared.log")).isEqualTo("41");
  }

  @Test
  void stat_shows_the_changes_of_the_other_host_at_once() {
    inGuest(USER, "mkdir watched");
    outside("touch watched/log");
    String stat = "os.stat('watched').st_mtime_ns, os.stat('watched/log').st_size";
    for (int round = 1; round <= 3; round++) {
      guest.run("names = os.listdir('watched'); listed_at, size = " + stat);
      outside("echo >> watched/log; touch watched/" + round);
      guest.run("changed_at, size = " + stat);
      assertThat(guest.ask("changed_at != listed_at, size")).isEqualTo("(True, " + round + ")");
    }
  }

  @Test
  void locks_exclude_the_other_host_until_the_file_is_closed() {
    try (Python other = new Python("import fcntl\n")) {
      for (String call : List.of("flock", "lockf")) {
        String lock = "fcntl." + call + "(file, fcntl.LOCK_EX)";
        String tryLock = "fcntl." + call + "(file, fcntl.LOCK_EX | fcntl.LOCK_NB)";
        other.run("file = open('" + outside.resolve(call) + "', 'w+'); " + lock);
        guest.run("file = open('" + call + "', 'r+')");
        assertThat(guest.ask(tryLock)).isEqualTo("EAGAIN");

        guest.begin(lock);
        other.run("file.close(); file = open(file.name, 'r+')");
        assertThat(guest.answer()).isEqualTo("ok");
        assertThat(other.ask(tryLock)).isEqualTo("EAGAIN");

        guest.run("file.close()");
        other.run(lock);
      }
    }
  }

  @Test
  void a_dataset_that_a_user_has_warmed_is_read_without_the_store() {
    String checksum =
        outside("mkdir data; head -c 4M /dev/urandom | split -b 1M - data/; cat data/* | cksum");
    long before = gets();

    inGuest(USER, "curvefs warmup add data");
    long warm = gets();

    assertThat(inGuest(USER, "cat data/* | cksum")).isEqualTo(checksum);
    assertThat(gets()).isEqualTo(warm).isGreaterThanOrEqualTo(before + 4);
  }

  @Test
  void a_user_saves_a_checkpoint_with_write_back_while_the_store_is_paused() {
    String checksum = inGuest(USER, "head -c 5M /dev/urandom | tee /tmp/model | cksum");
    inGuest(USER, "mkdir saves; curvefs writeback enable saves");

    store.signal("STOP");
    try {
      inGuest(USER, "dd if=/tmp/model of=saves/new bs=1M conv=fsync; mv saves/new saves/model");
      assertThat(statistic("curvefs.writeback.bytes")).isEqualTo(5 << 20);
    } finally {
      store.signal("CONT");
    }

    assertThat(outside("cksum < saves/model")).isEqualTo(checksum);
  }

  @Nested
  class PageCacheOfTheGuest extends RealPageCache {
    PageCacheOfTheGuest() {
      super(guest, host, store);
    }

    @Override
    protected boolean getsNotices() {
      return true;
    }
  }

  @Nested
  class PageCacheOfThisKernel extends RealPageCache {
    PageCacheOfThisKernel() {
      super(host, guest, store);
    }

    @BeforeEach
    void enterTheMountWithoutLeases() {
      host.run("os.chdir('" + outsideWithoutNotices + "')");
    }

    @AfterEach
    void leaveIt() {
      host.run("os.chdir('" + outside + "')");
    }
  }

  @Nested
  class MappingsOnBothKernels extends SharedMappings {
    MappingsOnBothKernels() {
      super(guest, host);
    }
  }

  private static long gets() {
    return statistic("curvefs.s3.requests{verb=GET}");
  }

  private static long statistic(String name) {
    return Long.parseLong(guest.ask("statistic('" + name + "')"));
  }
}
