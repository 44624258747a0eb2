package io.curvefs.client.file.prefetch;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
@Tag("extended")
class DirectoryPrefetcherTest {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);
  private static final int MIB = 1 << 20;
  private static LocalCluster cluster;
  private static int number;

  private record TestFile(InodeId directory, String name, InodeId inode) {}

  private final Set<InodeId> fetched = new HashSet<>();
  private LocalMount writer;
  private LocalMount reader;
  private long nanos;

  /** Runs its tasks in the calling thread, and only records the files that it fetches. */
  private DirectoryPrefetcher prefetcher;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    String fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    writer = new LocalMount(cluster, fileSystem);
    reader = new LocalMount(cluster, fileSystem);
    prefetcher =
        new DirectoryPrefetcher(
            reader.namespace,
            file -> fetched.add(new InodeId(file.getInode().getId())),
            Runnable::run,
            () -> nanos);
  }

  @AfterEach
  void unmount() throws IOException {
    reader.close();
    writer.close();
  }

  private InodeId mkdir(InodeId parent, String name) throws IOException {
    return writer
        .vfs
        .entries()
        .make(CALLER, parent, copyFromUtf8(name), FileType.DIRECTORY, 0755, 0)
        .id();
  }

  private List<TestFile> write(InodeId directory, String suffix, int count, int bytes)
      throws Exception {
    return write(directory, suffix, count, 0, bytes);
  }

  private List<TestFile> write(InodeId directory, String suffix, int count, long offset, int bytes)
      throws Exception {
    TestFile[] files = new TestFile[count];
    Crowd.make(
        count,
        i -> {
          String name = "f%03d%s".formatted(i, suffix);
          long handle =
              writer.vfs.handles().createOpen(CALLER, directory, copyFromUtf8(name), 0644).handle();
          writer.vfs.writes().write(handle, offset, ByteBuffer.allocate(bytes));
          writer.vfs.writes().flush(handle);
          files[i] = new TestFile(directory, name, writer.vfs.handles().inodeOf(handle));
          writer.vfs.handles().release(handle);
        });
    return List.of(files);
  }

  /** Reports reads to {@link #prefetcher}, and returns how many were not prefetched. */
  private int coldReads(List<TestFile> files) {
    int count = 0;
    for (TestFile file : files) {
      boolean isCold = !fetched.contains(file.inode);
      count += isCold ? 1 : 0;
      prefetcher.onName(file.directory, copyFromUtf8(file.name), file.inode);
      prefetcher.onRead(file.inode, () -> isCold);
    }
    return count;
  }

  private void readPage(TestFile file, long offset) throws IOException {
    InodeId inode = reader.vfs.paths().lookup(file.directory, copyFromUtf8(file.name)).id();
    long handle = reader.vfs.handles().open(inode, OpenMode.READ).handle();
    assertThat(reader.vfs.reads().read(handle, offset, ByteBuffer.allocate(4096))).isPositive();
    reader.vfs.handles().release(handle);
  }

  private void awaitPrefetches(int blocks) throws InterruptedException {
    while (reader.cacheStatistics().prefetchesIssued() < blocks) {
      Thread.sleep(10); // bounded by the test's timeout
    }
  }

  @Test
  void one_cold_read_fetches_the_bytecode_of_an_unlisted_directory() throws Exception {
    List<TestFile> files = write(InodeId.ROOT, ".cpython-311.pyc", 20, 1000);
    write(InodeId.ROOT, ".py", 3, 1000);
    readPage(files.get(7), 0);
    awaitPrefetches(19);
    for (TestFile file : files) {
      readPage(file, 0);
    }
    assertThat(reader.cacheStatistics().sourceLoads()).isEqualTo(20);
    assertThat(reader.data.siblings().directories().prefetchedFiles()).isEqualTo(19);
    assertThat(reader.data.siblings().directories().usedFiles()).isEqualTo(19);
  }

  @Test
  void page_faults_in_a_shared_library_cost_one_range_and_its_blocks() throws Exception {
    TestFile library = write(InodeId.ROOT, ".so.5.0.0", 1, MIB).get(0);
    readPage(library, 8192);
    awaitPrefetches(1);
    long handle = reader.vfs.handles().open(library.inode, OpenMode.READ).handle();
    while (Objects.requireNonNull(reader.data.find(library.inode)).isCold()) {
      Thread.sleep(10);
    }
    reader.vfs.handles().release(handle);
    for (int i = 0; i < 16; i++) {
      readPage(library, (i * 7 % 16) * 65_536L);
    }
    assertThat(reader.cacheStatistics().sourceLoads()).isBetween(1L, 2L);
  }

  @Test
  void a_source_tree_costs_two_cold_reads_and_one_listing_for_each_directory() throws Exception {
    List<TestFile> files = new ArrayList<>(write(InodeId.ROOT, ".py", 3, 100));
    for (int i = 0; i < 3; i++) {
      InodeId child = mkdir(InodeId.ROOT, "package" + i);
      files.addAll(write(child, ".py", 2, 100));
      files.addAll(write(mkdir(mkdir(child, "src"), "main"), ".c", 2, 100));
    }
    assertThat(coldReads(files)).isEqualTo(2);
    assertThat(reader.requests("LIST_DIRECTORY")).isEqualTo(10);
  }

  /** Writes the bytecode of a package with one module besides its __init__. */
  private List<TestFile> writePackage(InodeId directory) throws Exception {
    InodeId cache = mkdir(directory, "__pycache__");
    List<TestFile> files = new ArrayList<>(write(cache, ".pyc", 2, 100));
    String name = "__init__.cpython-311.pyc";
    writer.vfs.entries().rename(cache, copyFromUtf8(files.get(0).name), cache, copyFromUtf8(name));
    files.set(0, new TestFile(cache, name, files.get(0).inode));
    return files;
  }

  @Test
  void a_package_costs_one_cold_read_with_its_subpackages_but_not_its_tests() throws Exception {
    InodeId top = mkdir(InodeId.ROOT, "top");
    List<TestFile> files = new ArrayList<>(writePackage(top));
    for (int i = 0; i < 2; i++) {
      InodeId child = mkdir(top, "sub" + i);
      files.addAll(writePackage(child));
      files.addAll(writePackage(mkdir(child, "inner")));
    }
    writePackage(mkdir(top, "tests"));
    writePackage(mkdir(InodeId.ROOT, "unrelated"));

    assertThat(coldReads(files)).isOne();
    assertThat(fetched).hasSize(files.size() - 1);
  }

  @Test
  void cached_code_and_a_single_script_cause_no_listing() throws Exception {
    for (TestFile file : write(InodeId.ROOT, ".pyc", 3, 100)) {
      prefetcher.onName(file.directory, copyFromUtf8(file.name), file.inode);
      prefetcher.onRead(file.inode, () -> false);
    }
    assertThat(coldReads(write(InodeId.ROOT, ".sh", 3, 100).subList(0, 1))).isOne();
    assertThat(reader.requests("LIST_DIRECTORY")).isZero();
  }

  @Test
  void unread_files_stop_prefetching_until_they_are_read_or_the_period_ends() throws Exception {
    List<List<TestFile>> directories = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      directories.add(write(mkdir(InodeId.ROOT, "d" + i), ".so", 5, 20L * MIB, 1));
    }
    assertThat(coldReads(List.of(directories.get(0).get(0), directories.get(1).get(0))))
        .isEqualTo(2);
    assertThat(prefetcher.prefetchedFiles()).as("files of 20 MiB in the credit").isEqualTo(3);

    assertThat(coldReads(directories.get(0).subList(1, 5))).isOne();
    assertThat(coldReads(directories.get(2).subList(0, 1))).isOne();
    assertThat(prefetcher.prefetchedFiles()).isEqualTo(6);

    nanos += DirectoryPrefetcher.PERIOD.toNanos() + 1;
    assertThat(coldReads(directories.get(3).subList(0, 1))).isOne();
    assertThat(prefetcher.prefetchedFiles()).isEqualTo(9);
  }

  @Test
  void a_large_library_is_not_fetched() throws Exception {
    assertThat(coldReads(write(InodeId.ROOT, ".so", 2, PrefetchKind.LIBRARY.bytesMax, 1)))
        .isEqualTo(2);
    assertThat(fetched).isEmpty();
  }

  @Test
  void a_run_of_reads_fetches_the_rest_of_a_directory_of_any_files() throws Exception {
    List<TestFile> files = new ArrayList<>(write(InodeId.ROOT, ".json", 30, 100));
    Collections.shuffle(files, new Random(1));

    assertThat(coldReads(files)).isEqualTo(DirectoryRunDetector.RUN_FILES);
    assertThat(fetched).hasSize(30 - DirectoryRunDetector.RUN_FILES);
    assertThat(reader.requests("LIST_DIRECTORY")).isOne();
  }

  @Test
  void a_shuffled_tenth_of_small_class_directories_prefetches_nothing() throws Exception {
    List<TestFile> images = new ArrayList<>();
    for (int i = 0; i < 5; i++) {
      images.addAll(write(mkdir(InodeId.ROOT, "class" + i), ".jpg", 80, 100));
    }
    Collections.shuffle(images, new Random(1));

    assertThat(coldReads(images.subList(0, 40))).isEqualTo(40);
    assertThat(fetched).isEmpty();
  }

  /** The images have equal lengths, so files stand for bytes. */
  @Test
  void a_shuffled_tenth_of_an_image_dataset_fetches_at_most_a_fifth_more() throws Exception {
    for (int perClass : new int[] {20, 50, 250, 1300}) {
      for (int seed = 0; seed < 10; seed++) {
        SiblingReadPredictor order = new SiblingReadPredictor(1 << 19);
        List<Long> images = new ArrayList<>();
        for (long directory = 1; directory <= 100; directory++) {
          long[] inodes =
              LongStream.range(directory * perClass, (directory + 1) * perClass).toArray();
          order.listed(directory, 0, inodes);
          LongStream.of(inodes).forEach(images::add);
        }
        Collections.shuffle(images, new Random(seed));
        List<Long> read = images.subList(0, images.size() / 10);
        Set<Long> loaded = new HashSet<>(read);
        read.forEach(image -> loaded.addAll(order.onRead(image, inode -> 100_000)));
        assertThat(loaded.size())
            .as("%d per class, seed %d", perClass, seed)
            .isLessThanOrEqualTo(read.size() * 6 / 5);
      }
    }
  }
}
