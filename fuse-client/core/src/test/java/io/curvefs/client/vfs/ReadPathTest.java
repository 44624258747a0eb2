package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.fault.DelayedObjectStore;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** What reading costs: requests, bytes, and memory. */
@Timeout(120)
@Tag("extended")
class ReadPathTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);
  private static final int MIB = 1 << 20;
  private static LocalCluster cluster;
  private static int number;

  private String fileSystem;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void createFileSystem() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static ByteBuffer content(long seed, int bytes) {
    byte[] content = new byte[bytes];
    new SplittableRandom(seed).nextBytes(content);
    return ByteBuffer.wrap(content);
  }

  private static InodeId write(Vfs vfs, InodeId parent, String file, ByteBuffer content)
      throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, parent, name(file), 0644);
    try {
      while (content.hasRemaining()) {
        ByteBuffer some = content.slice();
        some.limit(Math.min(some.remaining(), 128 << 10));
        int count = some.remaining();
        vfs.writes().write(opened.handle(), content.position(), some);
        content.position(content.position() + count);
      }
      vfs.writes().flush(opened.handle());
      return vfs.handles().inodeOf(opened.handle());
    } finally {
      vfs.handles().release(opened.handle());
    }
  }

  /** As the kernel reads a file from beginning to end. */
  private static ByteBuffer readAll(Vfs vfs, InodeId inode, int length) throws IOException {
    OpenResult opened = vfs.handles().open(inode, OpenMode.READ);
    try {
      ByteBuffer all = ByteBuffer.allocate(length);
      while (all.hasRemaining()) {
        ByteBuffer some = all.slice();
        some.limit(Math.min(some.remaining(), 128 << 10));
        int count = vfs.reads().read(opened.handle(), all.position(), some);
        if (count == 0) {
          break;
        }
        all.position(all.position() + count);
      }
      return all.flip();
    } finally {
      vfs.handles().release(opened.handle());
    }
  }

  /** Small files in one directory, written through a mount of its own. */
  private List<InodeId> smallFiles(int count, int bytes) throws Exception {
    InodeId[] files = new InodeId[count];
    try (LocalMount writer = new LocalMount(cluster, fileSystem)) {
      InodeId directory =
          writer
              .vfs
              .entries()
              .make(CALLER, InodeId.ROOT, name("d"), FileType.DIRECTORY, 0755, 0)
              .id();
      Crowd.make(
          count,
          i -> files[i] = write(writer.vfs, directory, "f%05d".formatted(i), content(i, bytes)));
    }
    return Arrays.asList(files);
  }

  private LocalMount mount(UnaryOperator<ObjectStore> faults) throws IOException {
    return new LocalMount(
        cluster, fileSystem, MetaOptions.DEFAULTS, 16 * MIB, 16 * MIB, 32 * MIB, faults);
  }

  private static List<InodeId> list(Vfs vfs) throws IOException {
    List<InodeId> found = new ArrayList<>();
    long handle = vfs.directories().open(vfs.paths().child(InodeId.ROOT, name("d")));
    vfs.directories()
        .read(
            handle,
            0,
            (file, inode, type, next) -> {
              if (type == FileType.REGULAR) {
                found.add(inode);
              }
              return true;
            });
    vfs.directories().release(handle);
    return found;
  }

  private static long gets(LocalMount mount) {
    return mount.objects.metrics().snapshot().gets() - mount.objects.metrics().reissuedGets();
  }

  @Test
  void small_files_read_in_the_order_of_their_listing_are_there_before_their_reader()
      throws Exception {
    int count = 500;
    smallFiles(count, 3000);
    try (LocalMount mount =
        mount(
            s3 ->
                new DelayedObjectStore(
                    s3, Duration.ofMillis(20), DelayedObjectStore.Pause.realTime()))) {
      List<InodeId> files = list(mount.vfs);
      assertThat(files).hasSize(count);
      for (int i = 0; i < count; i++) {
        assertThat(readAll(mount.vfs, files.get(i), 4096)).isEqualTo(content(i, 3000));
      }
      assertThat(gets(mount)).as("one object for each file").isEqualTo(count);
      assertThat(mount.cacheStatistics().prefetchesIssued())
          .as("of them fetched ahead")
          .isGreaterThan(count * 9 / 10);
      assertThat(mount.requests("GET_FILES")).isBetween(2.0, count / 25.0);
      assertThat(mount.requests("OPEN")).isEqualTo(count);
      assertThat(mount.requests("GET_CHUNKS")).isZero();
    }
  }

  @Test
  void small_files_read_in_shuffled_order_are_not_fetched_ahead() throws Exception {
    smallFiles(300, 3000);
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      List<InodeId> shuffled = list(mount.vfs);
      Collections.shuffle(shuffled, new Random(1));
      for (InodeId file : shuffled) {
        readAll(mount.vfs, file, 4096);
      }
      assertThat(mount.requests("GET_FILES")).isZero();
      assertThat(mount.cacheStatistics().prefetchesIssued()).isZero();
      assertThat(gets(mount)).isEqualTo(300);
    }
  }

  @Test
  void a_little_of_each_of_many_large_files_fetches_a_little() throws Exception {
    List<InodeId> files = smallFiles(20, 5 * MIB);
    Collections.shuffle(files, new Random(2));
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      for (int i = 0; i < files.size(); i++) {
        OpenResult opened = mount.vfs.handles().open(files.get(i), OpenMode.READ);
        mount.vfs.reads().read(opened.handle(), i % 2 * 3L * MIB, ByteBuffer.allocate(4096));
        mount.vfs.handles().release(opened.handle());
      }
      assertThat(mount.objects.metrics().snapshot().bytesReceived())
          .isEqualTo(files.size() * 4096L);
    }
  }

  @Test
  void threads_that_read_one_cold_block_at_different_places_fetch_no_more_than_it_has()
      throws Exception {
    InodeId file = smallFiles(1, 4 * MIB).get(0);
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      OpenResult opened = mount.vfs.handles().open(file, OpenMode.READ);
      CyclicBarrier together = new CyclicBarrier(32);
      List<Callable<ByteBuffer>> readers = new ArrayList<>();
      for (int i = 0; i < 32; i++) {
        long offset = (i * 37 % 32) * (128L << 10) + 5000;
        readers.add(
            () -> {
              ByteBuffer dst = ByteBuffer.allocate(4096);
              together.await(60, TimeUnit.SECONDS);
              mount.vfs.reads().read(opened.handle(), offset, dst);
              return dst.flip();
            });
      }
      ExecutorService threads = Executors.newFixedThreadPool(32);
      List<Future<ByteBuffer>> read = threads.invokeAll(readers);
      threads.shutdown();
      ByteBuffer whole = content(0, 4 * MIB);
      for (int i = 0; i < 32; i++) {
        int offset = (i * 37 % 32) * (128 << 10) + 5000;
        assertThat(read.get(i).get()).isEqualTo(whole.slice(offset, 4096));
      }
      mount.vfs.handles().release(opened.handle());

      assertThat(gets(mount)).isLessThanOrEqualTo(32);
      assertThat(mount.objects.metrics().snapshot().bytesReceived())
          .as("the pieces, or the block in their place")
          .isLessThanOrEqualTo(4L * MIB + 32 * 4096);
    }
  }

  @Test
  void threads_that_each_read_through_a_part_of_one_file_fetch_every_block_once() throws Exception {
    int part = 16 * MIB;
    ByteBuffer whole = content(0, 4 * part);
    InodeId file = smallFiles(1, 4 * part).get(0);
    try (LocalMount mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            16 * MIB,
            160 * MIB,
            32 * MIB,
            UnaryOperator.identity())) {
      OpenResult opened = mount.vfs.handles().open(file, OpenMode.READ);
      List<Callable<Boolean>> readers = new ArrayList<>();
      for (int i = 0; i < 4; i++) {
        int from = i * part;
        readers.add(
            () -> {
              ByteBuffer dst = ByteBuffer.allocate(128 << 10);
              for (int at = from; at < from + part; at += dst.capacity()) {
                dst.clear();
                mount.vfs.reads().read(opened.handle(), at, dst);
                if (!dst.flip().equals(whole.slice(at, dst.capacity()))) {
                  return false;
                }
              }
              return true;
            });
      }
      ExecutorService threads = Executors.newFixedThreadPool(4);
      for (Future<Boolean> right : threads.invokeAll(readers)) {
        assertThat(right.get()).isTrue();
      }
      threads.shutdown();
      mount.vfs.handles().release(opened.handle());

      // A stream that starts inside the file is read in ranges until it is longer than a record.
      assertThat(gets(mount)).isLessThanOrEqualTo(16 + 3 * 7);
      assertThat(mount.cacheStatistics().prefetchesIssued()).isGreaterThanOrEqualTo(6);
    }
  }

  @Test
  void a_sequential_reader_waits_for_no_block_because_its_read_ahead_was_dropped()
      throws Exception {
    InodeId file = smallFiles(1, 96 * MIB).get(0);
    try (LocalMount mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            16 * MIB,
            96 * MIB,
            32 * MIB,
            s3 ->
                new DelayedObjectStore(
                    s3, Duration.ofMillis(20), DelayedObjectStore.Pause.realTime()))) {
      assertThat(readAll(mount.vfs, file, 96 * MIB)).isEqualTo(content(0, 96 * MIB));

      assertThat(gets(mount)).isEqualTo(24);
      // A reader may come to a block just before the thread that is to fetch it does.
      assertThat(mount.cacheStatistics().prefetchesIssued()).isGreaterThanOrEqualTo(18);
      assertThat(mount.cacheStatistics().prefetchesDropped()).isZero();
    }
  }

  @Test
  void records_that_fault_page_by_page_take_two_requests_each() throws Exception {
    InodeId file = smallFiles(1, 12 * MIB).get(0);
    ByteBuffer whole = content(0, 12 * MIB);
    int pages = 27;
    // The third is close to the second, and the last spans two blocks.
    int[] firstPages = {2500, 300, 400, 1500, 2800, 2040};
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      long handle = mount.vfs.handles().open(file, OpenMode.READ).handle();
      for (int first : firstPages) {
        for (int at = first * 4096; at < (first + pages) * 4096; at += 4096) {
          ByteBuffer page = ByteBuffer.allocate(4096);
          mount.vfs.reads().read(handle, at, page);
          assertThat(page.flip()).isEqualTo(whole.slice(at, 4096));
        }
      }
      mount.vfs.handles().release(handle);
      assertThat(gets(mount)).isLessThanOrEqualTo(2L * firstPages.length + 2);
      assertThat(mount.cacheStatistics().sourceBytes())
          .isLessThan(2L * firstPages.length * pages * 4096);
    }
  }

  @Test
  void headers_are_read_in_ranges_and_streams_after_a_stream_in_blocks() throws Exception {
    List<InodeId> files = smallFiles(5, 5 * MIB);
    int header = 448 << 10;
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      assertThat(headerCost(mount, files.get(3))).isEqualTo(header);
      assertThat(readAll(mount.vfs, files.get(1), 5 * MIB)).isEqualTo(content(1, 5 * MIB));
      long before = gets(mount);
      readAll(mount.vfs, files.get(4), 5 * MIB);
      assertThat(gets(mount) - before).isEqualTo(2);
      assertThat(headerCost(mount, files.get(0))).as("taken for a stream").isGreaterThan(header);
      assertThat(headerCost(mount, files.get(2))).isEqualTo(header);
    }
  }

  /** Sends the kernel's requests for the first 100 KB of a file, and returns the bytes fetched. */
  private static long headerCost(LocalMount mount, InodeId file) throws IOException {
    long before = mount.cacheStatistics().sourceBytes();
    long handle = mount.vfs.handles().open(file, OpenMode.READ).handle();
    for (int kib = 64; kib <= 256; kib *= 2) {
      mount.vfs.reads().read(handle, (kib - 64L) << 10, ByteBuffer.allocate(kib << 10));
    }
    mount.vfs.handles().release(handle);
    return mount.cacheStatistics().sourceBytes() - before;
  }

  private static long received(LocalMount mount) {
    return mount.objects.metrics().snapshot().bytesReceived();
  }

  /** Reads a range in an open of its own, and returns the handle. */
  private static long openAndRead(Vfs vfs, InodeId file, int from, int to) throws IOException {
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    for (int at = from; at < to; at += 128 << 10) {
      vfs.reads().read(handle, at, ByteBuffer.allocate(128 << 10));
    }
    return handle;
  }

  @Test
  void only_files_read_from_their_end_are_prefetched_no_further_than_the_previous_column()
      throws Exception {
    int length = 16 * MIB;
    List<InodeId> files = new ArrayList<>();
    try (LocalMount writer = new LocalMount(cluster, fileSystem)) {
      for (int i = 0; i < 5; i++) {
        files.add(write(writer.vfs, InodeId.ROOT, "f" + i, content(0, length)));
      }
    }
    try (LocalMount mount = new LocalMount(cluster, fileSystem)) {
      for (InodeId file : files.subList(0, 4)) {
        mount.vfs.handles().release(openAndRead(mount.vfs, file, length - 4096, length));
      }
      for (InodeId file : files.subList(0, 4)) {
        mount.vfs.handles().release(openAndRead(mount.vfs, file, 4 * MIB, 8 * MIB));
      }
      long before = received(mount);
      assertThat(before)
          .as("for each column 2 MiB in ranges and its block, and once the next block")
          .isLessThanOrEqualTo((4 * (2 + 4) + 4) * MIB);

      long zip = openAndRead(mount.vfs, files.get(4), 0, 4); // as torch.load begins
      mount.vfs.reads().read(zip, length - 4096, ByteBuffer.allocate(4096));
      mount.vfs.handles().release(zip);
      long checkpoint = openAndRead(mount.vfs, files.get(4), 4 * MIB, 8 * MIB);
      while (received(mount) - before < 12 * MIB) {
        Thread.sleep(1); // until the first block, that of the run and the next one have arrived
      }
      mount.vfs.handles().release(checkpoint);
    }
  }

  @Test
  void a_zip_archive_is_streamed_although_its_reader_has_begun_at_its_end() throws Exception {
    int length = 16 * MIB;
    List<InodeId> files = new ArrayList<>();
    try (LocalMount writer = new LocalMount(cluster, fileSystem)) {
      for (String record : List.of("PK\5\6", "PK\5\6", "data")) {
        ByteBuffer data = content(0, length).put(length - 22, name(record).toByteArray());
        files.add(write(writer.vfs, InodeId.ROOT, "f" + files.size(), data));
      }
    }
    List<Long> requests = new ArrayList<>();
    for (InodeId file : files) {
      try (LocalMount mount = new LocalMount(cluster, fileSystem)) {
        long peek = openAndRead(mount.vfs, file, length - 4096, length);
        if (requests.isEmpty()) { // as zipfile.is_zipfile does
          mount.vfs.handles().release(peek);
        }
        mount.vfs.handles().release(openAndRead(mount.vfs, file, 4 * MIB, 8 * MIB));
        requests.add(gets(mount));
      }
    }
    assertThat(requests.subList(0, 2))
        .as("a column takes a second MiB in ranges")
        .allSatisfy(archive -> assertThat(archive).isLessThan(requests.get(2) - 3));
  }

  @Test
  void many_readers_and_writers_share_the_smallest_budget_without_failing() throws Exception {
    List<InodeId> files = smallFiles(4, 24 * MIB);
    try (LocalMount mount = mount(UnaryOperator.identity())) {
      List<Callable<String>> work = new ArrayList<>();
      for (int reader = 0; reader < 12; reader++) {
        int which = reader % files.size();
        work.add(
            () ->
                readAll(mount.vfs, files.get(which), 24 * MIB).equals(content(which, 24 * MIB))
                    ? ""
                    : "wrong bytes in file " + which);
      }
      for (int writer = 0; writer < 8; writer++) {
        String file = "written" + writer;
        long seed = 1000 + writer;
        work.add(
            () -> {
              InodeId written = write(mount.vfs, InodeId.ROOT, file, content(seed, 12 * MIB));
              return readAll(mount.vfs, written, 12 * MIB).equals(content(seed, 12 * MIB))
                  ? ""
                  : "wrong bytes in " + file;
            });
      }
      ExecutorService threads = Executors.newFixedThreadPool(work.size());
      for (Future<String> done : threads.invokeAll(work, 100, TimeUnit.SECONDS)) {
        assertThat(done.get()).isEmpty();
      }
      threads.shutdown();
    }
  }
}
