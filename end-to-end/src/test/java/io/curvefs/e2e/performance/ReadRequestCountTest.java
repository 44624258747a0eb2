package io.curvefs.e2e.performance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.KernelVersion;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.Timeout;

/** What reading through the kernel costs, by the counters that users can read too. */
@Tag("volumes")
@Timeout(300)
@Tag("extended")
class ReadRequestCountTest {
  private static final String READS = "curvefs.fuse.operations{operation=READ}";
  private static final String WRITES = "curvefs.fuse.operations{operation=WRITE}";
  private static final String FLUSHES = "curvefs.fuse.operations{operation=FLUSH}";
  private static final String OPENS = "curvefs.fuse.operations{operation=OPEN}";
  private static final String RELEASES = "curvefs.fuse.operations{operation=RELEASE}";
  private static final String RECEIVED = "curvefs.s3.bytes.received";
  private static final String SERVED_BY_DISK = "curvefs.cache.bytes.served{tier=disk}";
  private static final String DISK_HITS = "curvefs.cache.hits{tier=disk}";
  private static final String BATCHES = "curvefs.meta.requests{operation=GET_FILES}";

  /** Writes; what it has written is new to the reader. */
  private static Mount writer;

  private static Mount reader;

  private Path written;
  private Path seen;

  @BeforeAll
  static void mount() {
    writer = SharedCluster.get().unmounted(SharedCluster.newFileSystemWithoutSmallWrites());
    reader =
        SharedCluster.get()
            .unmounted(writer.fileSystem(), "attr_timeout=3600", "entry_timeout=3600");
    Mount.mountAll(writer, reader);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(writer, reader);
  }

  @BeforeEach
  void createDirectory(TestInfo test) throws IOException {
    String name = test.getTestMethod().orElseThrow().getName();
    written = Files.createDirectory(writer.path(name));
    seen = reader.path(name);
  }

  @FunctionalInterface
  private interface Work {
    void run() throws IOException;
  }

  /** How much a counter of the reader grew by the work. */
  private static double cost(String counter, Work work) throws IOException {
    double before = reader.counted(counter);
    work.run();
    return reader.counted(counter) - before;
  }

  @FunctionalInterface
  private interface Trial {
    double reads(List<Path> files) throws IOException;
  }

  /**
   * Asserts that one of five trials, each on 20 new files, needs at most this many READ requests.
   * The kernel may reclaim clean pages at any time, which only adds requests. Its counters cannot
   * excuse them, because /proc/vmstat lags behind the reclaim.
   */
  private void assertReadsAtMost(double limit, Trial trial) throws IOException {
    List<Double> reads = new ArrayList<>();
    do {
      written = Files.createDirectory(written.resolve("trial"));
      seen = seen.resolve("trial");
      reads.add(trial.reads(files(20, 100_000)));
    } while (Collections.min(reads) > limit && reads.size() < 5);
    assertThat(Collections.min(reads)).as("the least of %s", reads).isLessThanOrEqualTo(limit);
  }

  /** Writes files that each consist of its number. */
  private List<Path> files(int count, int bytes) throws IOException {
    List<Path> files = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      files.add(Files.write(written.resolve("f%04d".formatted(i)), filled(bytes, i)));
    }
    return files;
  }

  private static byte[] filled(int bytes, int value) {
    byte[] content = new byte[bytes];
    Arrays.fill(content, (byte) value);
    return content;
  }

  @Test
  void a_write_of_a_mebibyte_is_one_request() throws IOException {
    assumeTrue(KernelVersion.isAtLeast(4, 20), "older kernels send 128 KiB at a time");
    byte[] mebibyte = filled(1 << 20, 7);
    double before = writer.counted(WRITES);
    try (RandomAccessFile out = new RandomAccessFile(written.resolve("long").toFile(), "rw")) {
      FileChannel channel = out.getChannel();
      ByteBuffer direct = ByteBuffer.allocateDirect(mebibyte.length).put(mebibyte);
      for (int i = 0; i < 4; i++) {
        assertThat(channel.write(direct.flip())).isEqualTo(mebibyte.length);
      }
    }
    assertThat(writer.counted(WRITES) - before).isEqualTo(4);
    assertThat(Files.readAllBytes(seen.resolve("long"))).isEqualTo(filled(4 << 20, 7));
  }

  @Test
  void the_second_epoch_is_read_from_the_kernels_pages_until_somebody_changes_a_file()
      throws IOException {
    double flushes = reader.counted(FLUSHES);
    assertReadsAtMost(
        0,
        files -> {
          assertThat(cost(READS, () -> readAll(seen, files, 7))).isGreaterThanOrEqualTo(20);
          Collections.shuffle(files, new Random(1));
          return cost(READS, () -> readAll(seen, files, 7));
        });
    if (KernelVersion.isAtLeast(5, 16)) {
      assertThat(reader.counted(FLUSHES)).as("who only reads flushes nothing").isEqualTo(flushes);
    } else {
      assertThat(reader.counted(FLUSHES)).as("an older kernel asks").isGreaterThan(flushes);
    }

    assertReadsAtMost(
        4, // of the changed file alone
        files -> {
          readAll(seen, files, 7);
          readAll(seen, files, 7);
          Files.write(files.get(7), filled(100_000, 99));
          return cost(READS, () -> readAll(seen, files, 99));
        });
  }

  /**
   * Reads the files of these names, of 100,000 bytes each, from a directory.
   *
   * @param seventh what the file of number 7 consists of
   */
  private static void readAll(Path directory, List<Path> files, int seventh) throws IOException {
    for (Path file : files) {
      int number = Integer.parseInt(file.getFileName().toString().substring(1));
      assertThat(Files.readAllBytes(directory.resolve(file.getFileName())))
          .isEqualTo(filled(100_000, number == 7 ? seventh : number));
    }
  }

  @Test
  void a_mount_with_no_open_is_asked_for_bytes_alone_and_sees_what_others_change()
      throws IOException {
    Mount trainer = SharedCluster.get().mount(writer.fileSystem(), "ro,no_open");
    assertReadsAtMost(
        0,
        files -> {
          Path directory = trainer.root().resolve(writer.root().relativize(written));
          double before = trainer.counted(READS);
          readAll(directory, files, 7);
          double afterFirstEpoch = trainer.counted(READS);
          assertThat(afterFirstEpoch - before).isGreaterThanOrEqualTo(20);
          readAll(directory, files, 7);
          readAll(directory, files, 7);
          double excessOfFirstEpoch = Math.max(0.0, afterFirstEpoch - before - 60);
          return excessOfFirstEpoch + trainer.counted(READS) - afterFirstEpoch;
        });
    assertThat(trainer.counted(OPENS)).as("the first is refused for ever").isBetween(1.0, 2.0);
    assertThat(trainer.counted(RELEASES)).isZero();

    // The same length: nothing but the version tells that these are other bytes.
    Path changed = Files.write(written.resolve("f0007"), filled(100_000, 99));
    FileTime time = Files.getLastModifiedTime(changed);
    Path set = trainer.root().resolve(writer.root().relativize(written));
    Await.until(
        "the new time of the file",
        Duration.ofSeconds(60),
        () -> Files.getLastModifiedTime(set.resolve("f0007")).equals(time));
    assertThat(Files.readAllBytes(set.resolve("f0007")))
        .as("seen with its time")
        .isEqualTo(filled(100_000, 99));
    assertThat(Files.readAllBytes(set.resolve("f0008"))).isEqualTo(filled(100_000, 8));
    trainer.unmount();
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void a_record_of_a_large_file_costs_the_disk_cache_its_own_bytes_and_a_long_run_whole_blocks()
      throws IOException {
    byte[] content = new byte[16 << 20];
    new Random(1).nextBytes(content);
    Files.write(written.resolve("large"), content);
    Path file = seen.resolve("large"); // whose pages the kernel does not have
    InProcessCommand.curvefs("warmup", "add", file).ok();
    MountControlClient.containing(reader.root()).dropMemory();

    double gets = reader.distinctGets();
    int length = 512 << 10;
    double served =
        cost(
            SERVED_BY_DISK,
            () -> {
              try (FileChannel channel = FileChannel.open(file)) {
                for (int at : new int[] {1_000_000, 9_000_000, 14_000_000}) {
                  ByteBuffer record = ByteBuffer.allocate(length);
                  while (record.hasRemaining()) {
                    channel.read(record, at + record.position());
                  }
                  assertThat(record.array())
                      .isEqualTo(Arrays.copyOfRange(content, at, at + length));
                }
              }
            });
    // The kernel reads ahead too, by up to two windows of 512 KiB.
    assertThat(served).isBetween(3.0 * length, 3.0 * 3 * length);

    MountControlClient.containing(reader.root()).dropMemory();
    assertThat(cost(DISK_HITS, () -> assertThat(Files.readAllBytes(file)).isEqualTo(content)))
        .as("reads of the disk, of 128")
        .isLessThan(40);
    assertThat(reader.distinctGets() - gets).isZero();
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void files_read_in_the_order_of_their_listing_are_one_object_each_and_few_batches()
      throws IOException {
    files(100, 2000);
    double gets = reader.distinctGets();
    double batches =
        cost(
            BATCHES,
            () -> assertThat(Shell.bash(seen, "cat * | wc -c").trim()).isEqualTo("200000"));
    assertThat(reader.distinctGets() - gets).isEqualTo(100);
    assertThat(batches).isBetween(1.0, 10.0);

    assertThat(cost(BATCHES, () -> Shell.bash(seen, "cat * > /dev/null")))
        .as("its pages are in the kernel; opens may be asked for together")
        .isLessThan(100.0 / 16);
    assertThat(reader.distinctGets() - gets).as("second epoch").isEqualTo(100);
  }

  @OnBuckets("it counts requests to the object store")
  @Test
  void a_little_of_each_of_many_large_files_fetches_a_little() throws IOException {
    List<Path> files = files(6, 9 << 20);
    Collections.shuffle(files, new Random(2));
    double received = reader.counted(RECEIVED) - reader.reissuedBytesMax();
    double gets = reader.distinctGets();
    for (int i = 0; i < files.size(); i++) {
      Path file = seen.resolve(files.get(i).getFileName());
      try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "r")) {
        open.seek(i % 3 * 4_000_000L);
        open.readFully(new byte[4096]);
      }
    }
    // The kernel asks for 16 KiB at the beginning of a file, for two pages at most elsewhere.
    assertThat(reader.distinctGets() - gets).isEqualTo(files.size());
    assertThat(reader.counted(RECEIVED) - reader.reissuedBytesMax() - received)
        .isLessThanOrEqualTo(files.size() * (16 << 10));
  }
}
