package io.curvefs.e2e.mount;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The kernel's caches and open files when a worker is replaced. */
@Timeout(300)
@Tag("extended")
class RestartedKernelCacheTest {
  private static final Duration SOON = Duration.ofSeconds(60);

  /** Both read through a pipe, so a failed page fault gives EFAULT instead of SIGBUS. */
  private static final String READERS =
      """
      import mmap, os
      out, into = os.pipe()
      def mapped(mapping): return os.read(out, os.write(into, mapping))
      def spliced(file): return os.read(out, os.sendfile(into, file, 0, 12))
      """;

  private static Mount writer;

  @BeforeAll
  static void mount() {
    writer = SharedCluster.get().mount(SharedCluster.newFileSystem());
  }

  @AfterAll
  static void unmount() {
    writer.unmount();
  }

  private static void crash(Mount mount) {
    mount.killWorker();
    mount.awaitServing();
  }

  @Test
  @Tag("long")
  void a_mount_with_no_open_drops_pages_that_an_earlier_worker_served() throws IOException {
    Files.writeString(writer.path("label"), "old");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "ro,no_open");
    assertThat(reader.path("label")).hasContent("old");
    crash(reader);

    Files.writeString(writer.path("label"), "new"); // the same length
    FileTime time = Files.getLastModifiedTime(writer.path("label"));
    Await.until(
        "the new time", SOON, () -> Files.getLastModifiedTime(reader.path("label")).equals(time));
    assertThat(reader.path("label")).hasContent("new");
    reader.unmount();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  @Tag("long")
  void a_read_that_waits_for_the_next_worker_returns_no_zeros_for_lost_appends(boolean readsFirst)
      throws IOException {
    Mount mount = SharedCluster.get().mount(writer.fileSystem());
    Path log = mount.path("appended-" + readsFirst);
    Files.writeString(log, "flushed");
    try (Python appender = new Python("import os\n");
        Python reader = new Python("import os\n")) {
      appender.run("log = os.open('%s', os.O_WRONLY | os.O_APPEND)".formatted(log));
      reader.run("log = os.open('%s', os.O_RDONLY)".formatted(log));
      reader.run("os.posix_fadvise(log, 0, 0, os.POSIX_FADV_DONTNEED)");
      String worker = Long.toString(mount.pid());
      // The fstat lets the kernel serve the read without asking for the length first.
      assertThat(appender.ask("os.write(log, b' lost'), os.fstat(log).st_size"))
          .isEqualTo("(5, 12)");
      stopAllThreads(worker);

      Runnable read = () -> beginAndAwaitBlocked(reader, "os.pread(log, 12, 0)");
      Runnable write = () -> beginAndAwaitBlocked(appender, "os.write(log, b' late')");
      (readsFirst ? List.of(read, write) : List.of(write, read)).forEach(Runnable::run);
      Shell.run("kill", "-KILL", worker).ok();

      // On a slow host, the background flush may have saved the append.
      assertThat(appender.answer() + " " + reader.answer())
          .matches("EIO EIO|(EIO|5) b'flushed lost'");
    }
    mount.unmount();
  }

  /** Signals are asynchronous: a thread may still serve a request after kill has returned. */
  private static void stopAllThreads(String pid) {
    Shell.run("kill", "-STOP", pid).ok();
    Path threads = Path.of("/proc", pid, "task");
    Await.until(
        "all threads to stop",
        SOON,
        () -> Shell.tryBash(threads, "grep -h ^State: */status").out().matches("(State:\tT.*\n)+"));
  }

  @Test
  void no_reader_gets_zeros_while_a_writer_keeps_failing() throws IOException {
    Mount mount = SharedCluster.get().mount(writer.fileSystem());
    Path log = mount.path("failing");
    try (Python appender = new Python(READERS);
        Python reader = new Python(READERS)) {
      do { // on a slow host, the background flush may save the append
        Files.writeString(log, "flushed");
        appender.run("log = os.open('%s', os.O_WRONLY | os.O_APPEND)".formatted(log));
        reader.run("old = os.open('%s', os.O_RDONLY)".formatted(log));
        reader.run("direct = os.open('%s', os.O_RDONLY | os.O_DIRECT)".formatted(log));
        assertThat(appender.ask("os.write(log, b' lost')")).isEqualTo("5");
        reader.run("maps = [mmap.mmap(f, 12, prot=mmap.PROT_READ) for f in (old, direct)]");
        crash(mount);
      } while (!appender.ask("os.fsync(log)").equals("EIO"));

      for (String call :
          List.of("mapped(maps[1])", "mapped(maps[0])", "os.pread(old, 12, 0)", "spliced(old)")) {
        assertThat(appender.ask("os.write(log, b' late')")).isEqualTo("EIO");
        assertThat(reader.ask(call)).as(call).isIn("EIO", "EFAULT");
      }
      reader.run("new = os.open('%s', os.O_RDWR | os.O_APPEND)".formatted(log));
      assertThat(reader.ask("os.pread(new, 12, 0)")).isEqualTo("b'flushed'");
      assertThat(reader.ask("spliced(new)")).isIn("b'flushed'", "EIO"); // depends on the kernel

      String append = "os.fstat(new).st_size, os.write(new, b'!'), os.pread(old, 12, 0)";
      assertThat(reader.ask(append)).isEqualTo("(7, 1, b'flushed!')");
      assertThat(reader.ask(append)).isEqualTo("(8, 1, b'flushed!!')");
    }
    mount.unmount();
  }

  @ParameterizedTest
  @EnumSource
  @Tag("long")
  void a_reader_gets_no_zeros_for_data_that_another_host_has_truncated(Storage storage)
      throws IOException {
    boolean usesWriter = storage == Storage.CHOSEN;
    Mount there =
        usesWriter ? writer : SharedCluster.get().mount(SharedCluster.newFileSystem(storage));
    Mount here = SharedCluster.get().mount(there.fileSystem());
    long offset = 8L << 30; // beyond the extents that an open fetches
    for (int round = 0; round < 5; round++) {
      try (RandomAccessFile file = new RandomAccessFile(there.path("f" + round).toFile(), "rw");
          Python reader = new Python(READERS)) {
        file.seek(offset);
        file.write("x".repeat(3 << 20).getBytes(UTF_8));
        file.getFD().sync();
        reader.run("f = os.open('%s', os.O_RDONLY)".formatted(here.path("f" + round)));
        file.setLength(offset + 100);

        // Starts several reads at once.
        reader.run(
            "for i in range(8): os.posix_fadvise(f, %d + (i << 17), 1 << 17, os.POSIX_FADV_WILLNEED)"
                .formatted(offset));
        assertThat(reader.ask("len(os.pread(f, 1 << 20, %d))".formatted(offset))).isEqualTo("100");
      }
    }
    here.unmount();
    if (!usesWriter) {
      there.unmount();
    }
  }

  private static void beginAndAwaitBlocked(Python program, String call) {
    program.begin(call);
    Path waitChannel = Path.of("/proc/" + program.pid() + "/wchan");
    Await.until(
        "a blocked call",
        SOON,
        () -> Files.readString(waitChannel).matches(".*(request|fuse|folio|page).*"));
  }

  @OnBuckets("passthrough reads from the disk cache")
  @Test
  @Tag("long")
  void a_file_that_is_open_with_passthrough_can_be_opened_again() throws IOException {
    Files.writeString(writer.path("shard"), "a shard");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "ro,passthrough");
    InProcessCommand.curvefs("warmup", "add", reader.path("shard")).ok();
    try (InputStream first = Files.newInputStream(reader.path("shard"))) {
      assertThat(reader.counted("curvefs.fuse.opens.local")).isOne();
      crash(reader);
      assertThat(reader.path("shard")).hasContent("a shard");
      assertThat(reader.counted("curvefs.fuse.opens.local")).isOne();
      assertThat(first).hasContent("a shard");
    }
    reader.unmount();
  }

  @OnBuckets("volumes have no warmups")
  @Test
  void a_listing_dirty_data_and_a_warmup_continue_after_an_upgrade_and_a_crash()
      throws IOException {
    Files.write(writer.path("large"), new byte[32 << 20]);
    Mount mount = SharedCluster.get().mount(writer.fileSystem());
    InProcessCommand.curvefs(
            "warmup", "add", mount.path("large"), "-d", "--bandwidth=1K", "--threads=1")
        .ok();
    try (Python program = new Python("import itertools, os\n")) {
      program.run("os.mkdir('%s'); os.chdir('%1$s')".formatted(mount.path("many")));
      // Long names, so that one getdents(2) returns about 130 of them
      program.run("for i in range(400): os.mknod('%0220d' % i)");
      program.run("listing = os.scandir('.')");
      program.run("remove = lambda n: len([os.unlink(e) for e in itertools.islice(listing, n)])");
      program.run("log = os.open('../log', os.O_WRONLY | os.O_CREAT | os.O_APPEND)");
      assertThat(program.ask("remove(100), os.write(log, b'a')")).isEqualTo("(100, 1)");

      mount.upgrade().ok();
      assertThat(program.ask("remove(100), os.write(log, b'b')")).isEqualTo("(100, 1)");
      program.run("os.fsync(log)");

      crash(mount);
      assertThat(program.ask("remove(999), os.write(log, b'c')")).isEqualTo("(200, 1)");
      program.run("os.close(log)");
    }
    assertThat(writer.path("log")).hasContent("abc");
    assertThat(writer.path("many")).isEmptyDirectory();
    Await.until("the resumed job", SOON, () -> mount.counted("curvefs.warmup.jobs") == 1);
    InProcessCommand.curvefs("warmup", "cancel", "1", "--mount", mount.root()).ok();
    mount.unmount();
  }

  @Test
  @Tag("long")
  void an_open_that_waits_for_the_next_worker_does_not_reach_a_file_by_its_former_name()
      throws IOException {
    Files.writeString(writer.path("current"), "old");
    Mount reader = SharedCluster.get().mount(writer.fileSystem(), "entry_timeout=600");
    assertThat(reader.path("current")).hasContent("old");
    Files.move(writer.path("current"), writer.path("previous"));
    Files.writeString(writer.path("current"), "new");
    try (Python program = new Python("")) {
      reader.killWorker();
      assertThat(program.ask("open('%s').read()".formatted(reader.path("current"))))
          .contains("new");
    }
    reader.unmount();
  }
}
