package io.curvefs.cache.disk;

import static io.curvefs.cache.disk.TierFixture.bytesIn;
import static io.curvefs.cache.disk.TierFixture.small;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.Threads;
import io.curvefs.cache.page.PagePool;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Two mounts on one host that name the same cache directory. */
class SharedDirectoryTest {
  private static final long LIMIT = 100 * 4096;

  @TempDir Path parent;

  private final TierFixture fixture = new TierFixture();

  @AfterEach
  void close() {
    fixture.close();
  }

  private Path cache() {
    return parent.resolve("cache");
  }

  private DiskTier open() throws Exception {
    return fixture.open(List.of(cache()), LIMIT, 10_000);
  }

  @Test
  void a_block_that_one_has_written_the_other_reads() throws Exception {
    DiskTier one = open();
    DiskTier other = open();
    fixture.offer(one, small(1));
    assertThat(fixture.reads(other, small(1))).isTrue();
    assertThat(other.contains(small(1))).isTrue();
    assertThat(other.statistics().misses()).isZero();
  }

  @Test
  @Tag("extended")
  void together_they_keep_the_limit_however_they_take_turns() throws Exception {
    long most = mostBytes(open(), open());
    assertThat(most).isLessThanOrEqualTo(LIMIT);
    assertThat(most).isGreaterThan(LIMIT * 9 / 10);
  }

  @Test
  @Tag("extended")
  void together_they_keep_the_limit_of_files_too() throws Exception {
    DiskTier one = fixture.open(List.of(cache()), 1L << 30, 100);
    DiskTier other = fixture.open(List.of(cache()), 1L << 30, 100);
    assertThat(mostBytes(one, other) / 4096).isBetween(90L, 100L);
  }

  /** The most that is there while they write by turns. */
  private long mostBytes(DiskTier one, DiskTier other) throws Exception {
    long most = 0;
    for (int i = 0; i < 160; i++) {
      fixture.offer(i % 2 == 0 ? one : other, small(i));
      most = Math.max(most, bytesIn(cache()));
    }
    for (int i = 160; i < 320; i++) {
      fixture.offer(i < 240 ? one : other, small(i));
      most = Math.max(most, bytesIn(cache()));
    }
    return most;
  }

  @Test
  void one_with_less_room_evicts_nothing_while_one_with_more_is_there_or_may_return()
      throws Exception {
    DiskTier large = open();
    for (int i = 0; i < 90; i++) {
      fixture.offer(large, small(i));
    }
    DiskTier little = fixture.open(List.of(cache()), LIMIT / 10, 10_000);
    TierFixture.look(little);
    assertThat(bytesIn(cache())).isEqualTo(90 * 4096);

    large.close();
    TierFixture.look(little);
    assertThat(bytesIn(cache())).isEqualTo(90 * 4096);

    little.close();
    TierFixture.look(fixture.open(List.of(cache()), LIMIT / 10, 10_000));
    assertThat(bytesIn(cache())).isLessThanOrEqualTo(LIMIT / 10);
  }

  @Test
  void what_one_evicts_the_other_does_not_count_any_more() throws Exception {
    DiskTier one = open();
    for (int i = 0; i < 90; i++) {
      fixture.offer(one, small(i));
    }
    DiskTier other = open();
    assertThat(other.capacity().bytesUsed()).isEqualTo(90 * 4096);
    one.dropAll();
    fixture.offer(one, small(500));
    TierFixture.look(other);
    assertThat(other.capacity().bytesUsed()).isEqualTo(4096);
  }

  @Test
  void what_the_last_other_has_written_before_it_left_is_counted() throws Exception {
    DiskTier one = open();
    DiskTier other = open();
    TierFixture.look(one);
    for (int i = 0; i < 20; i++) {
      fixture.offer(other, small(i));
    }
    other.close();
    TierFixture.look(one);
    assertThat(one.capacity().bytesUsed()).isEqualTo(20 * 4096);
  }

  @Test
  void file_systems_that_share_a_directory_have_limits_and_names_of_their_own() throws Exception {
    DiskTier one = open();
    DiskTierOptions options =
        new DiskTierOptions(
            List.of(cache()),
            new UUID(7, 7),
            LIMIT,
            10_000,
            0,
            0,
            4L << 20,
            TierFixture.LONG,
            TierFixture.RETRY);
    try (DiskTier other = DiskTier.open(options, fixture.pool, fixture.clock)) {
      TierFixture.awaitScan(other);
      for (int i = 0; i < 90; i++) {
        fixture.offer(one, small(i));
        fixture.offer(other, small(i));
      }
      assertThat(one.statistics().evictions() + other.statistics().evictions()).isZero();
      one.dropAll();
      for (int i = 0; i < 90; i++) {
        assertThat(fixture.reads(other, small(i))).isTrue();
      }
    }
  }

  @Test
  void who_has_fallen_silent_is_no_longer_counted() throws Exception {
    CacheDirectory directory = CacheDirectory.open(cache(), TierFixture.NAMESPACE);
    CacheDirectory other = CacheDirectory.open(cache(), TierFixture.NAMESPACE);
    assertThat(others(directory)).isZero();
    Path mounts = directory.root().resolve("mounts");
    List<Path> own = CacheDirectory.filesOf(mounts);
    assertThat(others(other)).isEqualTo(1);
    assertThat(others(directory)).isEqualTo(1);
    long now = directory.heartbeatFile().heartbeat(LIMIT).nowMillis();
    setAge(mounts, own, now - MountHeartbeatFile.HEARTBEAT_TIMEOUT.toMillis() - 1000);
    assertThat(others(directory)).isZero();
    assertThat(filesIn(mounts)).isEqualTo(2);
    setAge(mounts, own, now - 2 * 3_600_000);
    assertThat(others(directory)).isZero();
    assertThat(filesIn(mounts)).isEqualTo(1);
    assertThat(others(other)).isEqualTo(1);
    assertThat(others(directory)).isEqualTo(1);
    other.heartbeatFile().leave();
    assertThat(others(directory)).isZero();
  }

  private static int others(CacheDirectory directory) throws IOException {
    return directory.heartbeatFile().heartbeat(LIMIT).count();
  }

  private static void setAge(Path directory, List<Path> butOf, long millis) throws IOException {
    for (Path file : CacheDirectory.filesOf(directory)) {
      if (!butOf.contains(file)) {
        Files.setLastModifiedTime(file, FileTime.fromMillis(millis));
      }
    }
  }

  /** As when the host has slept, or the disk has hung: one of them goes on first. */
  @Test
  void who_was_silent_itself_takes_nobody_for_gone() throws Exception {
    CacheDirectory directory = CacheDirectory.open(cache(), TierFixture.NAMESPACE);
    CacheDirectory other = CacheDirectory.open(cache(), TierFixture.NAMESPACE);
    assertThat(others(other)).isZero();
    long now = directory.heartbeatFile().heartbeat(LIMIT).nowMillis();
    setAge(directory.root().resolve("mounts"), List.of(), now - 60_000);
    assertThat(others(directory)).isEqualTo(1);
    assertThat(others(directory)).as("before the other one has gone on").isEqualTo(1);
  }

  @Test
  @Tag("extended")
  void who_looks_through_the_directory_for_long_is_there_for_the_others() throws Exception {
    CountDownLatch listed = new CountDownLatch(1);
    InstantSource slow =
        () -> {
          if (Thread.currentThread().getName().equals("curvefs-cache-watch")) {
            Threads.await(listed);
          }
          return Instant.EPOCH;
        };
    CacheDirectory other = CacheDirectory.open(cache(), TierFixture.NAMESPACE);
    long now = other.heartbeatFile().heartbeat(LIMIT).nowMillis();
    Path mounts = other.root().resolve("mounts");
    List<Path> own = CacheDirectory.filesOf(mounts);
    DiskTierOptions options = TierFixture.options(List.of(cache()), LIMIT, 10_000);
    fixture.closeLater(DiskTier.open(options, fixture.pool, slow));
    Threads.until(() -> seesAnother(other));
    setAge(mounts, own, now - MountHeartbeatFile.HEARTBEAT_TIMEOUT.toMillis() - 1000);
    Threads.until(() -> seesAnother(other));
    listed.countDown();
  }

  private static boolean seesAnother(CacheDirectory directory) {
    try {
      return others(directory) == 1;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static int filesIn(Path directory) throws IOException {
    return CacheDirectory.filesOf(directory).size();
  }

  /** Another process: writes blocks from number args[1] on until it is killed. */
  static final class Writer {
    private Writer() {}

    public static void main(String[] args) throws Exception {
      TierFixture fixture = new TierFixture();
      DiskTier tier =
          DiskTier.open(
              TierFixture.options(List.of(Path.of(args[0])), LIMIT_OF_PROCESSES, 10_000),
              new PagePool(16L << 20),
              InstantSource.system());
      TierFixture.awaitScan(tier);
      for (int i = Integer.parseInt(args[1]); true; i++) {
        fixture.offer(tier, block(i));
        System.out.println(i);
      }
    }
  }

  private static final long LIMIT_OF_PROCESSES = 4L << 20;

  private static SliceBlockId block(int number) {
    return new SliceBlockId(number, 1, 60_000 + number % 7);
  }

  @Test
  @Timeout(
      value = 120,
      threadMode = Timeout.ThreadMode.SEPARATE_THREAD) // reading is not interrupted
  @Tag("extended")
  void a_killed_process_leaves_no_wrong_byte_and_its_blocks_are_evicted_by_the_other()
      throws Exception {
    DiskTier tier = fixture.open(List.of(cache()), LIMIT_OF_PROCESSES, 10_000);
    Process writer =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-cp",
                System.getProperty("java.class.path"),
                Writer.class.getName(),
                cache().toString(),
                "1000")
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    long most = 0;
    int last = 0;
    try (BufferedReader lines = writer.inputReader()) {
      for (int i = 0; i < 200; i++) { // five times the limit, by both
        last = Integer.parseInt(lines.readLine());
        fixture.offer(tier, block(i));
        most = Math.max(most, bytesIn(cache()));
      }
      writer.toHandle().destroyForcibly(); // keeps the stream open
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        last = Math.max(last, Integer.parseInt(line.strip()));
      }
    } finally {
      writer.destroyForcibly();
      assertThat(writer.waitFor(60, TimeUnit.SECONDS)).isTrue();
    }
    assertThat(most).isLessThanOrEqualTo(LIMIT_OF_PROCESSES + (1 << 20));

    int ofWriter = 0;
    for (int i = 1000; i <= last + 70; i++) {
      ofWriter += fixture.reads(tier, block(i)) ? 1 : 0; // what is there is right
    }
    assertThat(ofWriter).isPositive();
    assertThat(tier.statistics().errors()).isZero();

    TierFixture.look(tier);
    for (int i = 10_000; i < 10_200; i++) {
      fixture.offer(tier, block(i));
    }
    assertThat(bytesIn(cache())).isLessThanOrEqualTo(LIMIT_OF_PROCESSES);
    tier.close();
    try (Stream<Path> all = Files.walk(cache())) {
      assertThat(all.filter(file -> file.toString().endsWith(".tmp")).count())
          .isLessThanOrEqualTo(4); // one for each writing thread; they go an hour later
    }
  }
}
