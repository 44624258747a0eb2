package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** An ordinary user keeps a file open and mapped, while another host changes it. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class OpenReaderTest extends SharedMappings {
  private static final int USER = 61234;
  private static final int LENGTH = 200_000;

  /** The lease of a stopped mount has at least this long to run. */
  private static final Duration DELAY_MIN = Duration.ofSeconds(4);

  private static Mount here;
  private static Mount there;
  private static Python local;
  private static Python writer;

  OpenReaderTest() {
    super(local, writer);
  }

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().unmounted(fileSystem);
    there = SharedCluster.get().unmounted(fileSystem);
    Mount.mountAll(here, there);
    local = programIn(here);
    writer = programIn(there);
  }

  private static Python programIn(Mount mount) {
    Python program = new Python(RealPageCache.DEFINITIONS);
    program.run("os.chdir('" + mount.root() + "')");
    return program;
  }

  @AfterAll
  static void unmount() {
    local.close();
    writer.close();
    Mount.unmountAll(here, there);
  }

  /** A new file, which the writer and a reader have open. The reader has cached all of it. */
  private static final class FollowedFile implements AutoCloseable {
    private final Python reader;
    private final String descriptor;

    FollowedFile(Mount mount) {
      String name = UUID.randomUUID().toString();
      writer.run("os.mknod('" + name + "', 0o644)");
      descriptor = writer.ask("open_file('" + name + "', O_RDWR)");
      fill('a', LENGTH);
      reader = programIn(mount);
      reader.run("os.setgroups([]); os.setgid(%1$d); os.setuid(%1$d)".formatted(USER));
      reader.run("file = open_file('" + name + "', O_RDONLY); pages = map_file(file)");
      assertSees('a', LENGTH);
    }

    void write(char value, int length) {
      writer.run("_ = os.pwrite(%s, b'%c' * %d, 0)".formatted(descriptor, value, length));
    }

    void fill(char value, int length) {
      write(value, length);
      writer.run("os.fsync(" + descriptor + ")");
    }

    void truncate(int length) {
      writer.run("os.ftruncate(%s, %d)".formatted(descriptor, length));
    }

    /** The mapping and sendfile come first, because they cannot refresh the kernel's length. */
    void assertSees(char value, int length) {
      String runs = value + "*" + length;
      assertThat(reader.ask("load(pages, 0, " + length + ")")).as("mapping").isEqualTo(runs);
      assertThat(reader.ask("send_all(file)")).as("sendfile").isEqualTo(runs);
      assertThat(read(1 << 20)).as("pread").isEqualTo(runs);
    }

    String read(int length) {
      return reader.ask("runs(os.pread(file, " + length + ", 0))");
    }

    void assertFollowsChanges() {
      fill('b', LENGTH);
      assertSees('b', LENGTH);
      truncate(5000);
      assertSees('b', 5000);
      fill('c', LENGTH);
      assertSees('c', LENGTH);
    }

    @Override
    public void close() {
      reader.close();
      writer.run("close_file(" + descriptor + ")");
    }
  }

  @Test
  void a_reader_follows_overwrites_truncations_and_growth() {
    try (FollowedFile file = new FollowedFile(here)) {
      file.assertFollowsChanges();
    }
  }

  @Test
  void a_reader_follows_through_a_crash_and_an_upgrade_of_either_worker() {
    try (FollowedFile file = new FollowedFile(here)) {
      for (Mount mount : List.of(here, there)) {
        mount.killWorker();
        mount.awaitServing();
        file.assertFollowsChanges();
        mount.upgrade().ok();
        file.assertFollowsChanges();
      }
    }
  }

  @Test
  void a_stopped_mount_delays_a_writer_once_and_catches_up_at_fstat_or_fsync() {
    try (FollowedFile statted = new FollowedFile(here);
        FollowedFile synced = new FollowedFile(here)) {
      long worker = here.pid();
      int delays = 0;
      Shell.run("kill", "-STOP", worker).ok();
      try {
        for (char value : "bcm".toCharArray()) {
          for (FollowedFile file : List.of(statted, synced)) {
            long start = System.nanoTime();
            file.fill(value, LENGTH);
            delays += System.nanoTime() - start > DELAY_MIN.toNanos() ? 1 : 0;
          }
        }
        statted.reader.begin("os.fstat(file) and load(pages, 0, " + LENGTH + ")");
        synced.reader.begin("os.fsync(file) or load(pages, 0, " + LENGTH + ")");
      } finally {
        Shell.run("kill", "-CONT", worker).ok();
      }

      assertThat(delays).isOne();
      assertThat(statted.reader.answer()).as("after fstat").isEqualTo("m*" + LENGTH);
      assertThat(synced.reader.answer()).as("after fsync").isEqualTo("m*" + LENGTH);
      statted.fill('n', LENGTH);
      assertThat(statted.reader.ask("load(pages, 0, 1)")).as("the next change").isEqualTo("n*1");
    }
  }

  @Test
  void a_reader_on_a_read_only_mount_follows_and_gets_no_zeros() {
    Mount readOnly = SharedCluster.get().mount(here.fileSystem(), "ro");
    try (FollowedFile file = new FollowedFile(readOnly)) {
      file.assertFollowsChanges();
    } finally {
      readOnly.unmount();
    }
  }

  @Test
  void a_header_that_is_rewritten_without_fsync_reaches_a_polling_reader() {
    try (FollowedFile file = new FollowedFile(here)) {
      file.write('b', 100);

      Await.until("the header", Duration.ofSeconds(25), () -> file.read(100).equals("b*100"));
    }
  }
}
