package io.curvefs.e2e.recovery;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.control.MountTable;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Processes that die: what was acknowledged is still there. */
@Timeout(300)
@Tag("volumes")
@Tag("extended")
class CrashTest {
  private static final int SESSION_LEASE_MILLIS = 8_000;

  private static Cluster cluster;

  /** Outlasts whatever is started again. */
  private static Mount mount;

  /** Ends what it cannot do soon. */
  private static Mount impatient;

  @BeforeAll
  static void start() {
    cluster =
        new Cluster(
            1,
            List.of(
                "--session-lease-millis=" + SESSION_LEASE_MILLIS, "--metadata-lease-millis=5000"));
    cluster.createFileSystem("crashes", Cluster.NO_SMALL_WRITES);
    mount = cluster.unmounted("crashes", "metrics=127.0.0.1:0");
    impatient = cluster.unmounted("crashes", "meta_timeout=3", "s3_timeout=5");
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @BeforeEach
  void mountWhatIsNot() {
    for (Mount each : List.of(mount, impatient)) {
      if (!each.isMounted()) {
        each.mount();
      }
    }
  }

  /**
   * Writes and fsyncs small files until it cannot. A process of its own: those that this JVM starts
   * close what it has open, and a metaserver's would wait for a mount that waits for the
   * metaserver.
   */
  private static final class Writer {
    private final Path directory;
    private final Path models;
    private final Path acknowledged;
    private final Path stop;
    private final CompletableFuture<Shell.Result> end;

    Writer(String name) throws IOException {
      directory = Files.createDirectory(mount.path(name));
      models = Files.createDirectory(cluster.directory().resolve("models-" + name));
      acknowledged = Files.createFile(cluster.directory().resolve("acknowledged-" + name));
      stop = cluster.directory().resolve("stop-" + name);
      String script =
          """
          until [ -e %3$s ]; do
            i=$((i + 1))
            head -c $((RANDOM * 2 + 1)) /dev/urandom > %1$s/$i
            dd if=%1$s/$i of=%4$s/$i bs=64K conv=fsync status=none || exit
            echo $i >> %2$s
          done
          """
              .formatted(models, acknowledged, stop, directory);
      end = CompletableFuture.supplyAsync(() -> Shell.tryBash(Path.of("/"), "i=0; " + script));
    }

    List<String> acknowledged() throws IOException {
      return Files.readAllLines(acknowledged);
    }

    void await(int more) throws IOException {
      int enough = acknowledged().size() + more;
      Await.until(
          enough + " files",
          Duration.ofSeconds(120),
          () -> {
            assertThat(end).as("no write may fail").isNotDone();
            return acknowledged().size() >= enough;
          });
    }

    void stop() throws IOException {
      Files.createFile(stop);
      end.join().ok();
    }

    void checkAll() throws IOException {
      for (String file : acknowledged()) {
        assertThat(directory.resolve(file)).hasSameBinaryContentAs(models.resolve(file));
      }
    }
  }

  @Test
  void after_kill_9_of_the_client_a_fresh_mount_has_everything_that_was_synced() throws Exception {
    Path link = Files.createSymbolicLink(cluster.directory().resolve("link"), mount.root());
    Writer writer = new Writer("killed");
    writer.await(20);
    mount.kill();
    assertThat(writer.end.join().exit()).isNotZero();
    assertThatThrownBy(() -> Files.getLastModifiedTime(mount.root()))
        .as("the dead mount")
        .hasMessageContaining("not connected");
    assertThat(MountTable.at(link)).as("found by a link").isPresent();
    mount.mount(); // takes the dead one away by itself

    writer.checkAll();
    mount.dropCaches();
    writer.checkAll();
  }

  @Test
  void umount_removes_a_dead_mount_but_does_not_call_its_data_safe() {
    mount.kill();

    assertThat(mount.tryUnmount().oneLineError())
        .contains("is unmounted, but its process was dead");
    assertThat(mount.isMounted()).isFalse();
  }

  @Test
  @OnBuckets("on volumes, a write may reach its blocks at once")
  void umount_warns_of_data_that_a_crash_has_lost() {
    try (Python program = new Python("import os, signal\n")) {
      program.run(
          "file = os.open('%s', os.O_WRONLY | os.O_CREAT)".formatted(mount.path("crashed")));
      program.run(
          "_ = os.write(file, b'lost'); os.kill(%d, signal.SIGKILL)".formatted(mount.pid()));
      assertThat(program.ask("os.close(file)")).isEqualTo("EIO");
    }

    assertThat(mount.tryUnmount().ok().err()).contains("had lost unflushed data earlier");
    assertThat(impatient.tryUnmount().ok().err()).doesNotContain("lost");
  }

  @Test
  @OnBuckets("on volumes, a write may reach its blocks at once")
  void umount_fails_if_the_worker_is_killed_while_it_saves_its_last_data() {
    Mount lone = cluster.mount("crashes", "norestart");
    ProcessHandle worker = ProcessHandle.of(lone.pid()).orElseThrow();
    cluster.s3().signal("STOP");
    try (Python program = new Python("import os\n")) {
      program.run(
          "_ = os.write(os.open('%s', os.O_WRONLY | os.O_CREAT), b'lost')"
              .formatted(lone.path("interrupted")));
      CompletableFuture<Shell.Result> unmounted =
          CompletableFuture.supplyAsync(
              () -> InProcessCommand.curvefs("umount", "--lazy", lone.root()));
      Await.until("the unmount", Duration.ofMinutes(1), () -> !lone.isMounted());
      worker.destroyForcibly();

      assertThat(unmounted.join().err()).contains("is unmounted, but it could not save");
    } finally {
      cluster.s3().signal("CONT");
    }
  }

  @Test
  @OnBuckets("on volumes, write(2) itself fails without a metaserver")
  @Tag("long")
  void umount_fails_if_the_final_flush_is_abandoned() {
    Mount lone = cluster.mount("crashes", "norestart");
    try {
      try (Python program = new Python("import os\n")) {
        program.run(
            "file = os.open('%s', os.O_WRONLY | os.O_CREAT)".formatted(lone.path("unsaved")));
        cluster.metaserver(1).kill();
        assertThat(program.ask("os.write(file, b'lost')")).isEqualTo("4");
      }
      assertThat(lone.tryUnmount().err()).contains("is unmounted, but it could not save");
    } finally {
      cluster.startMetaserver(1);
    }
  }

  @Test
  void without_a_metaserver_a_call_fails_after_meta_timeout_and_only_then() {
    CompletableFuture<Shell.Result> patient;
    cluster.metaserver(1).signal("STOP");
    try {
      patient = CompletableFuture.supplyAsync(() -> Shell.run("mkdir", mount.path("patient")));
      assertThat(Shell.run("mkdir", impatient.path("hasty")).err()).contains("Input/output error");
      assertThat(patient).isNotDone();
    } finally {
      cluster.metaserver(1).signal("CONT");
    }
    patient.join().ok();
  }

  @Test
  void after_kill_9_of_everything_the_tree_is_the_same() throws Exception {
    Path directory = Files.createDirectory(mount.path("restarted"));
    Path tree = Checkout.HOME.resolve("proto/src/test");
    Shell.bash(directory, "cp -a " + tree + " . && ln -s x l && mkfifo p");
    Files.writeString(directory.resolve("last"), "last");
    String look = "ls -lR --time-style=full-iso; find . -type f | sort | xargs md5sum";
    String before = Shell.bash(directory, look);
    ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow(); // it answers no more then
    cluster.metaserver(1).kill();
    cluster.s3().kill();
    Mount.kill(process);
    cluster.startS3();
    cluster.startMetaserver(1);
    mount.mount();

    assertThat(Shell.bash(directory, look)).isEqualTo(before);
  }

  @Test
  @Tag("long")
  void a_mount_goes_on_when_its_metaserver_comes_back() throws Exception {
    Writer writer = new Writer("goes-on");
    writer.await(10);
    URI metrics =
        URI.create(
            "http://127.0.0.1:" + Math.round(mount.counted("curvefs.metrics.port")) + "/metrics");
    cluster.metaserver(1).kill();
    try {
      Await.until("missed heartbeats", Duration.ofSeconds(60), () -> heartbeatAge(metrics) > 3);
    } finally {
      cluster.startMetaserver(1);
    }
    Await.until("a heartbeat", Duration.ofSeconds(60), () -> heartbeatAge(metrics) < 3);
    writer.await(10);
    writer.stop();
    writer.checkAll();
  }

  private static double heartbeatAge(URI metrics) {
    return Scrape.of(metrics).samples().entrySet().stream()
        .filter(sample -> sample.getKey().startsWith("curvefs_meta_heartbeat_age_seconds{"))
        .findAny()
        .orElseThrow()
        .getValue();
  }

  @Test
  @Tag("long")
  void sigterm_flushes_what_an_open_file_has_and_unmounts() throws Exception {
    ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
    byte[] content = new byte[3_000_000];
    new Random(3).nextBytes(content);
    try (RandomAccessFile open = new RandomAccessFile(mount.path("open").toFile(), "rw")) {
      open.write(content); // neither synced nor closed
      process.destroy();
      Mount.awaitEnd(process);
    } catch (IOException e) {
      // The close finds its mount gone.
    }
    assertThat(mount.isMounted()).isFalse();
    mount.mount();

    assertThat(Files.readAllBytes(mount.path("open"))).isEqualTo(content);
  }

  private static CompletableFuture<Void> begin(ThrowingCallable work) {
    return CompletableFuture.runAsync(
        () -> assertThatCode(work).doesNotThrowAnyException(), task -> new Thread(task).start());
  }

  private static CompletableFuture<Void> beginInVain(ThrowingCallable work) {
    return begin(() -> assertThatThrownBy(work).hasMessageContaining("Input/output error"));
  }

  private static void awaitSuccessfulWrite(Path directory, String name) {
    String script = "printf %1$s | dd of=%1$s conv=fsync".formatted(name);
    Await.until(
        "a write that succeeds",
        Duration.ofSeconds(60),
        () -> Shell.tryBash(directory, script).exit() == 0);
  }

  @Test
  @OnBuckets("the object store dies")
  void when_the_object_store_is_gone_fsync_says_so_within_the_bound_and_works_again_later()
      throws Exception {
    // Changes wait for the leases of killed mounts, longer than 'impatient' does.
    Files.createDirectory(mount.path("outage"));
    Files.writeString(mount.path("outage/first"), "first");
    Files.writeString(mount.path("outage/overwritten"), "old");
    Path directory = impatient.path("outage");
    Path first = directory.resolve("first");
    Path overwritten = directory.resolve("overwritten");
    Path lost = directory.resolve("lost");
    awaitSuccessfulWrite(directory, "before"); // so that the errors below are those of the outage
    impatient.dropCaches();
    cluster.s3().kill();
    CompletableFuture<Void> patient =
        begin(() -> Shell.bash(mount.root(), "printf waits | dd of=outage/waits conv=fsync"));
    CompletableFuture.allOf(
            beginInVain(() -> Files.readString(first)),
            beginInVain(() -> Files.writeString(lost, "lost")),
            beginInVain(
                () -> {
                  try (FileChannel file = FileChannel.open(overwritten, WRITE)) {
                    file.write(ByteBuffer.wrap("new".getBytes(US_ASCII)));
                    file.force(true);
                  }
                }))
        .join();
    assertThat(patient).as("who has longer").isNotDone();
    assertThat(impatient.log()).contains("upload failed");
    cluster.startS3();

    patient.join();
    awaitSuccessfulWrite(directory, "again");
    assertThat(overwritten).as("what was lost is not shown").hasContent("old");
    impatient.dropCaches();
    assertThat(directory.resolve("again")).hasContent("again");
    assertThat(first).hasContent("first");
    Files.writeString(lost, "found", TRUNCATE_EXISTING);
    assertThat(lost).hasContent("found");
  }

  @Test
  @OnBuckets("the object store dies")
  @Tag("long")
  void a_close_of_a_copy_of_the_descriptor_neither_consumes_the_error_nor_drops_the_data()
      throws Exception {
    try (Python writer = new Python("import os\n")) {
      writer.run(
          "f = os.open('%s', os.O_WRONLY | os.O_CREAT)".formatted(impatient.path("inherited")));
      cluster.s3().kill();
      try {
        writer.run("n = os.write(f, b'first ')");
        assertThat(writer.ask("os.close(os.dup(f))")).isEqualTo("EIO");
      } finally {
        cluster.startS3();
      }
      writer.run("n = os.write(f, b'second')");
      Await.until(
          "an fsync that succeeds",
          Duration.ofSeconds(60),
          () -> !writer.ask("os.fsync(f)").equals("EIO"));
      writer.run("os.close(f)");
    }
    impatient.dropCaches();
    assertThat(impatient.path("inherited")).hasContent("first second");
  }

  @Test
  @OnBuckets("there write(2) itself fails without a metaserver, as it needs space")
  @Tag("long")
  void when_the_lease_has_run_out_fsync_says_so_and_a_later_one_saves_the_bytes() throws Exception {
    Path path = impatient.path("silent");
    try (FileChannel file = FileChannel.open(path, CREATE, WRITE)) {
      cluster.metaserver(1).kill();
      Thread.sleep(SESSION_LEASE_MILLIS);
      file.write(ByteBuffer.wrap(new byte[1_000_000]));
      assertThatThrownBy(() -> file.force(true)).hasMessageContaining("Input/output error");
      cluster.startMetaserver(1);
      Await.until(
          "an fsync that succeeds",
          Duration.ofSeconds(60),
          () -> {
            try {
              file.force(true);
              return true;
            } catch (IOException e) {
              return false;
            }
          });
    }
    impatient.dropCaches();
    assertThat(Files.readAllBytes(path)).hasSize(1_000_000);
  }
}
