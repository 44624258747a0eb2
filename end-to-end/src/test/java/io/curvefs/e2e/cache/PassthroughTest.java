package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Files that the kernel reads by itself, from the disk cache or its own caches. Needs Linux 6.9.
 */
@Timeout(300)
@Tag("extended")
class PassthroughTest {
  private static final String BYTES = "curvefs.fuse.bytes.read";
  private static final String LOCAL_OPENS = "curvefs.fuse.opens.local";
  private static final String REQUESTS = "curvefs.fuse.operations{operation=";
  private static final String GETS = "curvefs.s3.requests{verb=GET}";
  private static final Duration SOON = Duration.ofSeconds(60);

  /** Of more than one block. */
  private static final byte[] SHARD = new byte[(5 << 20) + 12_345];

  private static Mount writer;
  private static Mount trainer;
  private static Mount writable;

  @BeforeAll
  static void mount() {
    new Random(5).nextBytes(SHARD);
    writer = SharedCluster.get().unmounted(SharedCluster.newFileSystem());
    trainer = SharedCluster.get().unmounted(writer.fileSystem(), "ro,passthrough");
    writable = SharedCluster.get().unmounted(writer.fileSystem(), "passthrough");
    Mount.mountAll(writer, trainer, writable);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(trainer, writable, writer);
  }

  @Test
  void a_writable_mount_passes_through_only_the_files_of_snapshots() throws IOException {
    Files.createDirectory(writable.path("live"));
    Path live = Files.write(writable.path("live/shard"), SHARD);
    InProcessCommand.curvefs("snapshot", "create", writable.path("live"), "v1").ok();
    Path frozen = writable.path("live.snapshots/v1/shard");
    String copies = "find cache-* -path '*/files/*' -size " + SHARD.length + "c | wc -l";
    int before = Integer.parseInt(Shell.bash(SharedCluster.get().directory(), copies).strip());
    InProcessCommand.curvefs("warmup", "add", live).ok();
    assertThat(Shell.bash(SharedCluster.get().directory(), copies).strip())
        .as("whole-file copies, which only slow down a file that the kernel cannot read itself")
        .isEqualTo(Integer.toString(before));
    InProcessCommand.curvefs("warmup", "add", live, frozen).ok();
    double opens = writable.counted(LOCAL_OPENS);

    try (InputStream ofLive = Files.newInputStream(live);
        InputStream ofFrozen = Files.newInputStream(frozen)) {
      assertThat(writable.counted(LOCAL_OPENS) - opens).isOne();
      Files.writeString(live, "changed");
      assertThat(Shell.tryBash(writable.root(), ": >> " + frozen).err()).contains("Read-only");
      assertThat(ofLive).hasContent("changed");
      double bytes = writable.counted(BYTES);
      assertThat(ofFrozen.readAllBytes()).isEqualTo(SHARD);
      assertThat(Files.readAllBytes(frozen)).isEqualTo(SHARD);
      assertThat(writable.counted(BYTES)).isEqualTo(bytes);
    }
  }

  @Test
  void a_file_of_a_snapshot_costs_another_user_only_an_open_on_a_default_mount() {
    int files = 100;
    Shell.bash(
        writer.root(),
        "mkdir -p images/a; for i in $(seq %d); do echo $i > images/a/$i; done".formatted(files));
    InProcessCommand.curvefs("snapshot", "create", writer.path("images"), "v1").ok();
    Path directory = writer.path("images.snapshots/v1/a");
    String epoch =
        """
        setpriv --reuid=65534 --regid=65534 --clear-groups sh -ec '
          for f in *; do read line < $f; test $line = $f -a -s $f -a ! -e $f.json; done'
        """;
    Shell.bash(directory, epoch + epoch); // a stat after the first read drops the cached ACL

    // Repeats an epoch that had no lease yet, or for which the kernel has reclaimed memory.
    Await.until(
        "an epoch from the kernel's caches",
        SOON,
        () -> {
          Map<String, Double> before = writer.statistics();
          Shell.bash(directory, "sleep 1.1; " + epoch); // outlasts the ordinary timeouts
          Map<String, Double> added = new TreeMap<>(writer.statistics());
          added.replaceAll((name, count) -> count - before.getOrDefault(name, 0.0));
          added.values().removeIf(count -> count == 0);
          added.keySet().removeIf(Mount.METADATA.or(name -> name.startsWith(REQUESTS)).negate());
          System.out.println("FUSE and metadata requests for " + files + " files: " + added);
          assertThat(added.remove(REQUESTS + "OPEN}")).isEqualTo(files);
          added.remove(REQUESTS + "RELEASE}");
          return !added.containsKey(REQUESTS + "READDIR}")
              && added.values().stream().mapToDouble(count -> count).sum() < files / 4.0;
        });
  }

  @Test
  void what_was_warmed_is_read_without_a_request() throws IOException {
    Files.createDirectory(writer.path("set"));
    Files.write(writer.path("set/shard"), SHARD);
    Files.writeString(writer.path("set/small"), "a label");
    Path set = trainer.path("set");
    InProcessCommand.curvefs("warmup", "add", set).ok();
    double opens = trainer.counted(LOCAL_OPENS);
    double bytes = trainer.counted(BYTES);
    for (int epoch = 1; epoch <= 3; epoch++) {
      assertThat(Files.readAllBytes(set.resolve("shard"))).isEqualTo(SHARD);
      assertThat(set.resolve("small")).hasContent("a label");
      assertThat(trainer.counted(LOCAL_OPENS) - opens).isEqualTo(2 * epoch);
    }
    assertThat(trainer.counted(BYTES)).isEqualTo(bytes);
    assertThat(InProcessCommand.curvefs("warmup", "check", set).ok().out()).contains("100");
  }

  @Test
  void a_small_file_of_an_earlier_mount_is_checked_once_and_then_read_without_a_request()
      throws IOException {
    Files.writeString(writer.path("earlier"), "a label");
    InProcessCommand.curvefs("warmup", "add", trainer.path("earlier")).ok();
    trainer.unmount();
    trainer.mount();
    for (int epoch = 0; epoch < 3; epoch++) {
      assertThat(trainer.path("earlier")).hasContent("a label");
      assertThat(trainer.counted(LOCAL_OPENS)).isEqualTo(epoch);
      assertThat(trainer.counted(BYTES)).isEqualTo("a label".length());
    }
    assertThat(trainer.counted(GETS)).isZero();
  }

  @Test
  void a_cached_file_that_has_more_than_the_content_is_not_read_by_the_kernel() throws IOException {
    String content = "a label of a length that no other file has";
    Files.writeString(writer.path("longer"), content);
    InProcessCommand.curvefs("warmup", "add", trainer.path("longer")).ok();
    double opens = trainer.counted(LOCAL_OPENS);
    assertThat(
            Shell.bash(
                SharedCluster.get().directory(),
                "find cache-* -path '*/blocks/*' -size "
                    + content.length()
                    + "c -print -exec sh -c 'echo tail >> $0' {} ';'"))
        .isNotEmpty();
    assertThat(trainer.path("longer")).hasContent(content);
    assertThat(trainer.counted(LOCAL_OPENS)).isEqualTo(opens);
  }

  @Test
  void what_was_read_is_read_by_the_kernel_the_next_time_and_stays_as_it_was_while_it_is_open()
      throws IOException {
    Files.write(writer.path("shard"), SHARD);
    Path shard = trainer.path("shard");
    double bytes = trainer.counted(BYTES);
    double opens = trainer.counted(LOCAL_OPENS);
    assertThat(Files.readAllBytes(shard)).isEqualTo(SHARD);
    assertThat(trainer.counted(BYTES) - bytes).isEqualTo(SHARD.length);
    Await.until(
        "an open that the kernel serves",
        SOON,
        () -> {
          assertThat(Files.readAllBytes(shard)).isEqualTo(SHARD);
          return trainer.counted(LOCAL_OPENS) > opens;
        });

    byte[] changed = SHARD.clone();
    changed[4_000_000]++;
    try (InputStream reader = Files.newInputStream(shard)) {
      Files.write(writer.path("shard"), changed);
      assertThat(Files.readAllBytes(shard)).as("while it is open").isEqualTo(SHARD);
      assertThat(reader.readAllBytes()).isEqualTo(SHARD);
    }
    Await.until(
        "the change, once nobody has it open",
        SOON,
        () -> Files.readAllBytes(shard)[4_000_000] == changed[4_000_000]);
    assertThat(Files.readAllBytes(shard)).isEqualTo(changed);
  }
}
