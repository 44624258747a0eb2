package io.curvefs.e2e.recovery;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OrdinaryUser;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import java.util.function.BiConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** {@code -o writeback}: what close and fsync have acknowledged, with the object store away. */
@Timeout(300)
@Tag("extended")
class WritebackTest {
  private static final Duration LONG = Duration.ofSeconds(90);
  private static final String FILE_SYSTEM = "writeback";
  private static Cluster cluster;
  private static Mount other;

  /** Of the test, in every mount. */
  private String directory;

  @BeforeAll
  static void start() {
    cluster = new Cluster(1);
    cluster.createFileSystem(FILE_SYSTEM, Cluster.NO_SMALL_WRITES);
    other = cluster.mount(FILE_SYSTEM, "attr_timeout=0", "entry_timeout=0");
  }

  @AfterAll
  static void stop() {
    other.unmount();
    cluster.close();
  }

  @BeforeEach
  void createDirectory(TestInfo test) throws IOException {
    directory = test.getTestMethod().orElseThrow().getName();
    Files.createDirectory(other.path(directory));
  }

  private Path in(Mount mount) {
    return mount.path(directory);
  }

  private static Mount mount(String... options) {
    String[] all = new String[options.length + 2];
    all[0] = "writeback";
    all[1] = "s3_timeout=3";
    System.arraycopy(options, 0, all, 2, options.length);
    return cluster.mount(FILE_SYSTEM, all);
  }

  private static byte[] random(long seed, int length) {
    byte[] bytes = new byte[length];
    new Random(seed).nextBytes(bytes);
    return bytes;
  }

  private static double pending(Mount mount) {
    return mount.statistics().get("curvefs.writeback.bytes");
  }

  private static void awaitUploaded(Mount mount) {
    Await.until("the upload", LONG, () -> pending(mount) == 0);
  }

  private static Map<String, byte[]> writeFiles(Path directory, int count) throws IOException {
    Map<String, byte[]> written = new TreeMap<>();
    for (int i = 0; i < count; i++) {
      byte[] content = random(i, i % 10 == 0 ? 5_000_000 : 1 + i * 1000);
      Path file = directory.resolve("f" + i);
      if (i % 2 == 0) {
        Files.write(file, content);
      } else {
        try (RandomAccessFile out = new RandomAccessFile(file.toFile(), "rw")) {
          out.write(content);
          out.getFD().sync();
        }
      }
      written.put("f" + i, content);
    }
    return written;
  }

  private static void check(Path directory, Map<String, byte[]> written) throws IOException {
    for (Map.Entry<String, byte[]> entry : written.entrySet()) {
      Path file = directory.resolve(entry.getKey());
      assertThat(Files.size(file)).as(entry.getKey()).isEqualTo(entry.getValue().length);
      assertThat(Files.readAllBytes(file)).as(entry.getKey()).isEqualTo(entry.getValue());
    }
  }

  @Test
  void full_blocks_enter_the_disk_cache_once_they_are_uploaded() throws IOException {
    Mount mount = mount("cache_free=0%");
    byte[] content = random(1, 12 << 20);
    Files.write(in(mount).resolve("checkpoint"), content);
    awaitUploaded(mount);

    Await.until("the cache", LONG, () -> mount.counted("curvefs.cache.blocks{tier=disk}") == 3);
    check(in(other), Map.of("checkpoint", content));
    mount.unmount();
  }

  @Test
  void close_returns_without_the_object_store_and_umount_waits_until_others_see_it_all()
      throws Exception {
    Mount mount = mount();
    Path old = in(mount).resolve("old");
    Files.writeString(old, "as it was");
    awaitUploaded(mount);
    assertThat(Files.readString(in(other).resolve("old"))).isEqualTo("as it was");
    cluster.s3().kill();
    Map<String, byte[]> written;
    try {
      written = writeFiles(in(mount), 12);
      Files.writeString(old, "as it is now");
      check(in(mount), written);
      mount.dropCaches();
      check(in(mount), written);
      assertThat(Files.readString(old)).isEqualTo("as it is now");
      assertThat(pending(mount)).isPositive();
      Pattern staged = Pattern.compile("\"staged_bytes\" : [1-9]");
      Await.until(
          "its admins to see that",
          Duration.ofSeconds(60),
          () -> staged.matcher(cluster.run(List.of("clients", "--json")).ok().out()).find());
      Files.move(in(mount).resolve("f0"), in(mount).resolve("renamed"));
      written.put("renamed", written.remove("f0"));
      for (String name : written.keySet()) {
        assertThat(in(other).resolve(name)).hasSize(written.get(name).length);
      }
      String refused =
          InProcessCommand.curvefs("umount", "--wait-max", "1", mount.root()).oneLineError();
      assertThat(refused).contains("still mounted", "13 files", "--no-wait");
      assertThat(mount.isMounted()).isTrue();
    } finally {
      cluster.startS3();
    }
    mount.unmount();
    written.put("old", "as it is now".getBytes());
    check(in(other), written);
  }

  @Test
  @Covers({
    "writeback enable",
    "writeback disable",
    "writeback status",
    "writeback wait",
    "writeback discard"
  })
  void a_user_chooses_write_back_for_a_directory_and_follows_its_uploads(@TempDir Path homes)
      throws Exception {
    Mount mount = cluster.mount(FILE_SYSTEM, "allow_writeback", "s3_timeout=3");
    Shell.run("chmod", "711", homes, cluster.directory()).ok();
    Shell.run("chmod", "777", in(other)).ok();
    try (OrdinaryUser writer = new OrdinaryUser(61001, 61001, homes.resolve("w"), cluster, mount);
        OrdinaryUser reader = new OrdinaryUser(61001, 61001, homes.resolve("r"), cluster, other)) {
      Path here = in(mount).resolve("run");
      Path there = in(other).resolve("run");
      writer.sh("mkdir -p %1$s/step && echo old > %1$s/step/log".formatted(here)).ok();
      assertThat(writeback(reader, "enable", in(other)).out()).contains("owner or root");
      assertThat(writeback(reader, "enable", there).ok().out()).contains("-o allow_writeback");
      assertThat(writeback(writer, "status", here.resolve("step"), "--json").ok().out())
          .contains("\"applies\" : true", "\"files\" : 0");
      writer.sh("cp -a %1$s %1$s-copy".formatted(here)).ok();
      assertThat(writeback(writer, "status", here + "-copy").ok().out()).contains("is disabled");

      cluster.s3().kill();
      try {
        writer.sh("cd %s/step && echo new >> log && echo data > shard".formatted(here)).ok();
        assertThat(writeback(reader, "status", there).ok().out())
            .contains("uploading", there + "/step/log", there + "/step/shard", "2 files");
        Shell.Result late = writeback(reader, "wait", there, "--timeout", "1");
        assertThat(late.exit()).as(late.out()).isEqualTo(4);
        assertThat(writeback(reader, "discard", there.resolve("step/log")).out())
            .contains("still uploading");
        writer.changeMounts("umount " + mount.root());
        InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
      } finally {
        cluster.startS3();
      }
      Shell.Result lost = writeback(reader, "wait", there);
      assertThat(lost.exit()).as(lost.out()).isEqualTo(3);
      assertThat(lost.out()).contains("shard is lost", "curvefs writeback resume");
      assertThat(writeback(reader, "discard", there.resolve("step/shard")).ok().out())
          .contains("shard.lost is unreadable");
      reader.sh("cd %s/step && ! cat shard && ! cat shard.lost && rm shard".formatted(there)).ok();
      assertThat(writeback(reader, "discard", there, "--keep-partial").ok().out())
          .contains("keeps 4 of 8 bytes");
      writeback(reader, "wait", there).ok();
      assertThat(Files.readString(there.resolve("step/log"))).isEqualTo("old\n");
      assertThat(writeback(reader, "disable", there).ok().out()).contains("is disabled");
    }
  }

  @Test
  @Covers("writeback restore")
  void a_user_gets_the_previous_checkpoints_back_after_the_loss_of_a_host(@TempDir Path homes)
      throws Exception {
    cluster.run(List.of("fs", "set", FILE_SYSTEM, "--writeback-retention", "2h")).ok();
    assertThat(cluster.run(List.of("fs", "info", FILE_SYSTEM, "--json")).ok().out())
        .contains("\"writeback_retention_seconds\" : 7200");
    Mount mount = mount();
    Shell.run("chmod", "711", homes, cluster.directory()).ok();
    Shell.run("chmod", "777", in(other)).ok();
    try (OrdinaryUser writer = new OrdinaryUser(61001, 61001, homes.resolve("w"), cluster, mount);
        OrdinaryUser owner = new OrdinaryUser(61001, 61001, homes.resolve("o"), cluster, other)) {
      Path run = in(other);
      owner
          .sh("cd %s && mkdir step-1 && echo 1 > step-1/shard && echo 1 > ckpt".formatted(run))
          .ok();
      cluster.s3().kill();
      try {
        writer
            .sh(
                "cd %s && mkdir step-2 && echo 2 > step-2/shard && echo 2 > tmp && mv tmp ckpt"
                    .formatted(in(mount)))
            .ok();
        owner.sh("rm -r %s/step-1".formatted(run)).ok();
        assertThat(writeback(owner, "restore", run).ok().out())
            .contains("2 files are not uploaded yet");
        writer.changeMounts("umount " + mount.root());
        InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
      } finally {
        cluster.startS3();
      }
      assertThat(writeback(owner, "wait", run).out()).contains("is lost");
      assertThat(
              cluster
                  .run(List.of("trash", "empty", FILE_SYSTEM, "/" + run.getFileName()))
                  .ok()
                  .out())
          .contains("deleted: 0 files", "kept: 2 files", "--force");

      assertThat(writeback(owner, "restore", run.resolve("step-2")).ok().out())
          .contains("nothing was restored", "'curvefs writeback restore " + run + "'");
      assertThat(writeback(owner, "restore", run).ok().out())
          .contains("restored " + run + "/step-1", "is now ckpt.lost", run + "/step-2/shard");
      assertThat(owner.sh("cd %s && cat ckpt step-1/shard".formatted(run)).ok().out())
          .isEqualTo("1\n1\n");
      assertThat(writeback(owner, "restore", run, "--json").ok().out())
          .contains("/ckpt.lost")
          .doesNotContain("restored");
      writeback(owner, "discard", run).ok();
    }
  }

  @Test
  @Covers("writeback resume")
  void all_ranks_of_a_user_resume_at_once_with_the_command_that_doctor_prints(@TempDir Path homes)
      throws Exception {
    Mount mount = mount();
    Shell.run("chmod", "711", homes, cluster.directory()).ok();
    Shell.run("chmod", "777", in(other)).ok();
    String save =
        "cd %1$s && mkdir step-%2$d && for f in step-%2$d/shard last.ckpt; do echo %2$d > $f; done";
    try (OrdinaryUser writer = new OrdinaryUser(61001, 61001, homes.resolve("w"), cluster, mount);
        OrdinaryUser owner = new OrdinaryUser(61001, 61001, homes.resolve("o"), cluster, other)) {
      Path run = in(other).resolve("run");
      writeback(owner, "resume", run).ok();
      owner.sh("mkdir " + run).ok();
      writeback(owner, "enable", run).ok();
      owner.sh(save.formatted(run, 1) + " && echo step-1 > latest").ok();
      cluster.s3().kill();
      try {
        writer.sh(save.formatted(in(mount).resolve("run"), 2)).ok();
        assertThat(writeback(owner, "resume", run, "--timeout", "1").exit()).isEqualTo(4);
        writer.changeMounts("umount " + mount.root());
        InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
      } finally {
        cluster.startS3();
      }
      owner.sh("cd %s && echo step-2 > latest && rm -r step-1".formatted(run)).ok();
      String command = "curvefs writeback resume " + run + "\n";
      assertThat(writeback(owner, "resume", run.resolve("step-2")).exit()).isEqualTo(3);
      assertThat(writeback(owner, "status", run.resolve("step-2/shard")).ok().out())
          .contains(command);
      assertThat(
              owner
                  .run(List.of("curvefs", "doctor", "--duration=1", in(other).toString()))
                  .ok()
                  .out())
          .contains(command);

      assertThat(writeback(owner, "resume", run, "--dry-run").ok().out())
          .contains("would move " + run + "/step-2 to", "would restore " + run + "/step-1");

      try (OrdinaryUser rank = new OrdinaryUser(61001, 61001, homes.resolve("r"), cluster, other)) {
        writeback(rank, "status", run).ok(); // its JVM has started
        FutureTask<String> second = new FutureTask<>(() -> resumeAndLoad(rank, run));
        new Thread(second).start();
        assertThat(List.of(resumeAndLoad(owner, run), second.get())).containsOnly("1\n1\n");
      }
      mount.mountWith("writeback");
      mount.unmount();
      assertThat(owner.sh("cd %s && ls && cat last.ckpt".formatted(run)).ok().out())
          .isEqualTo("last.ckpt\nlatest\nstep-1\n1\n");
      writeback(owner, "wait", run).ok();
    }
  }

  private static String resumeAndLoad(OrdinaryUser rank, Path run) {
    writeback(rank, "resume", run).ok();
    return rank.sh("cd %s && cat $(cat latest)/shard last.ckpt".formatted(run)).ok().out();
  }

  private static Shell.Result writeback(OrdinaryUser user, Object... arguments) {
    return user.run(
        Stream.concat(Stream.of("curvefs", "writeback"), Stream.of(arguments).map(String::valueOf))
            .toList());
  }

  @Test
  void another_host_waits_killably_fails_while_the_writer_is_away_and_then_reads_all()
      throws Exception {
    Mount mount = mount("upload_limit=1M");
    byte[] content = random(1, 100_000_000);
    Files.write(in(mount).resolve("shard"), content);
    Path shard = in(other).resolve("shard");
    assertThat(Files.size(shard)).isEqualTo(content.length);

    Process killed = new ProcessBuilder("cksum", shard.toString()).start();
    Process reader = new ProcessBuilder("cksum", shard.toString()).start();
    awaitWaitingReaders(2);
    killed.destroyForcibly().waitFor();
    awaitWaitingReaders(1);
    other.upgrade().ok();
    awaitWaitingReaders(1);
    other.killWorker();
    other.awaitServing();
    awaitWaitingReaders(1);
    shard = Files.move(shard, in(other).resolve("moved"));
    assertThat(Files.size(shard)).isEqualTo(content.length);

    InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
    assertThat(reader.waitFor()).isEqualTo(1);
    assertThat(reader.getErrorStream()).asString(UTF_8).contains("Host is down");
    assertThat(other.log())
        .contains(shard + " was not uploaded from ", "'curvefs writeback resume " + in(other));

    mount.mountWith("writeback");
    assertThat(Files.readAllBytes(shard)).isEqualTo(content);
    mount.unmount();
  }

  private static void awaitWaitingReaders(int count) {
    Await.until(
        count + " waiting readers",
        LONG,
        () -> other.statistics().get("curvefs.writeback.readers.waiting") == count);
  }

  @Test
  void the_next_mount_has_all_that_was_acknowledged_and_uploads_it_wherever_its_cache_is()
      throws Exception {
    String cache = "cache_dir=%1$s/a:%1$s/b".formatted(cluster.directory().resolve("cache-before"));
    Mount mount = mount(cache);
    cluster.s3().kill();
    Map<String, byte[]> written;
    try {
      written = writeFiles(in(mount), 12);
      mount.kill();
    } finally {
      cluster.startS3();
    }
    mount.mountWith("writeback", cache); // default timeouts: the reads must succeed
    check(in(mount), written);
    awaitUploaded(mount);
    check(in(other), written);
    mount.dropCaches();
    check(in(mount), written);

    cluster.s3().kill();
    Path later = in(mount).resolve("later");
    try {
      Files.createDirectory(later);
      written = writeFiles(later, 5);
      ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
      process.destroy();
      Mount.awaitEnd(process);
      assertThat(mount.log()).contains("5 files", "are not uploaded");
    } finally {
      cluster.startS3();
    }
    mount.mountWith("cache_dir=" + cluster.directory().resolve("cache-after"));
    check(later, written);
    awaitUploaded(mount);
    check(in(other).resolve("later"), written);
    mount.unmount();
  }

  @Test
  @Tag("long")
  void a_mount_without_the_option_uploads_what_one_with_it_has_left() throws Exception {
    String cache = "cache_dir=%1$s/a:%1$s/b".formatted(cluster.directory().resolve("cache-left"));
    Mount mount = mount(cache);
    cluster.s3().kill();
    Map<String, byte[]> written;
    try {
      written = writeFiles(in(mount), 10);
      ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
      Shell.Result left = InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
      assertThat(left.err()).contains("bytes remain in", "/a/writeback/", "/b/writeback-");
      assertThat(process.isAlive()).isFalse();
      assertThat(mount.log()).contains("the next mount of this file system on this host");
    } finally {
      cluster.startS3();
    }
    Mount plain = cluster.mount(FILE_SYSTEM, cache);
    check(in(plain), written);
    awaitUploaded(plain);
    check(in(other), written);
    Files.writeString(in(plain).resolve("through"), "through");
    assertThat(Files.readString(in(other).resolve("through"))).isEqualTo("through");
    plain.unmount();
  }

  /** Unmounts with nobody left to talk to; what was written is there after the next mount. */
  private void unmountAlone(BiConsumer<Mount, ProcessHandle> umount) throws IOException {
    String cache = "cache_dir=" + cluster.directory().resolve("cache-" + directory);
    Mount mount = mount("meta_timeout=5", cache);
    cluster.s3().kill();
    Map<String, byte[]> written;
    try {
      written = writeFiles(in(mount), 5);
      ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
      cluster.metaserver(1).kill();
      umount.accept(mount, process);
    } finally {
      cluster.startMetaserver(1);
      cluster.startS3();
    }
    mount.mountWith("writeback", cache); // default timeouts: the reads must succeed
    check(in(mount), written);
    mount.unmount();
    check(in(other), written);
  }

  @Tag("long")
  @Test
  void without_a_metaserver_umount_leaves_the_journal_when_it_is_told_to() throws IOException {
    unmountAlone(
        (mount, process) -> {
          Shell.Result left = InProcessCommand.curvefs("umount", "--no-wait", mount.root()).ok();
          assertThat(left.err()).contains("bytes remain in");
          assertThat(process.isAlive()).isFalse();
        });
  }

  @Test
  @Tag("long")
  void without_a_metaserver_umount_says_what_is_pending_and_that_it_did_not_finish()
      throws IOException {
    unmountAlone(
        (mount, process) -> {
          Shell.Result ended = InProcessCommand.curvefs("umount", "--wait-max", "1", mount.root());
          assertThat(ended.exit()).as("exit; err: %s", ended.err()).isNotZero();
          assertThat(ended.err())
              .contains("5 files", "are not in the object store after 1 s", "--no-wait");
          assertThat(process.isAlive()).isTrue();
          process.destroy();
          Mount.awaitEnd(process);
        });
  }

  @Test
  void a_journal_from_before_a_load_changes_no_file_and_its_data_is_kept() throws Exception {
    cluster.createFileSystem("loaded", Cluster.NO_SMALL_WRITES);
    Mount mount = cluster.mount("loaded", "writeback", "upload_limit=1M");
    Files.createFile(mount.path("last.ckpt"));
    Files.createFile(mount.path("labels.csv")); // the dump has it first
    Path checkpoint = Files.write(cluster.directory().resolve("checkpoint"), random(1, 30 << 20));
    Files.write(mount.path("last.ckpt"), Files.readAllBytes(checkpoint));
    ProcessHandle process = ProcessHandle.of(mount.pid()).orElseThrow();
    process.destroy();
    Mount.awaitEnd(process);
    String dump = cluster.directory().resolve("dump.jsonl").toString();
    cluster.run(List.of("dump", "loaded", dump)).ok();
    cluster.fs("delete", "loaded", "--keep-objects", "--yes").ok();
    cluster
        .run(
            List.of(
                "load",
                "loaded",
                dump,
                "--take-over",
                "--access-key",
                Cluster.ACCESS_KEY,
                "--secret-key",
                Cluster.SECRET_KEY))
        .ok();

    mount.mount();

    awaitUploaded(mount);
    assertThat(mount.path("labels.csv")).isEmptyFile();
    Matcher advice = Pattern.compile("'(tail .*) OUT=FILE sh'").matcher(mount.log());
    assertThat(advice.find()).as(mount.log()).isTrue();
    mount.unmount();
    Shell.bash(cluster.directory(), advice.group(1) + " OUT=saved sh; cmp saved checkpoint");
  }

  @Test
  void a_journal_has_one_mount_at_a_time() {
    String journal = "writeback_dir=" + cluster.directory().resolve("shared");
    Mount mount = mount(journal);
    Mount second = cluster.unmounted(FILE_SYSTEM, "writeback", journal);
    assertThat(second.tryMount().oneLineError()).contains("in use by process", "writeback_dir=DIR");
    mount.unmount();
    second.mount();
    second.unmount();
  }

  @Test
  void a_running_mount_gains_a_journal_and_its_open_files_keep_their_durability() throws Exception {
    Path memory = Files.createDirectory(cluster.directory().resolve("memory"));
    Shell.run("mount", "-t", "tmpfs", "-o", "size=200m,mode=700", "tmpfs", memory).ok();
    try {
      Mount mount = cluster.mount(FILE_SYSTEM, "s3_timeout=3");
      Path run = Files.createDirectory(in(mount).resolve("run"));
      InProcessCommand.curvefs("writeback", "enable", run).ok();
      try (var open = Files.newOutputStream(in(mount).resolve("log"))) {
        mount.upgrade("allow_writeback", "writeback_dir=" + memory).ok();
        open.write(random(1, 1000));
      }
      assertThat(mount.counted("curvefs.writeback.journal.bytes")).isZero();
      assertThat(mount.counted("curvefs.writeback.journal.volatile")).isOne();
      assertThat(mount.log()).contains("is on a tmpfs");

      Files.write(run.resolve("shard"), random(2, 1000));
      assertThat(mount.counted("curvefs.writeback.journal.bytes")).isGreaterThan(1000);
      assertThat(in(other).resolve("run/shard")).hasBinaryContent(random(2, 1000));
      mount.unmount();
    } finally {
      Shell.run("umount", "--lazy", memory).ok();
    }
  }
}
