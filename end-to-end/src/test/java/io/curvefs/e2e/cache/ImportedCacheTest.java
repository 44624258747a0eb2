package io.curvefs.e2e.cache;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.e2e.fixture.Warmup;
import io.curvefs.objectstore.testing.LoggedS3Request;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Imported files in the kernel's page cache and in every cache tier, on real mounts. */
@Timeout(300)
@Tag("extended")
class ImportedCacheTest {
  private static final String LOCAL_OPENS = "curvefs.fuse.opens.local";
  private static final String STALE = "Stale file handle";

  private static final int LARGE = (5 << 20) + 12_345;

  private static Cluster cluster;
  private static MemoryS3Server s3;
  private static MemoryBucket objects;

  /** Has no disk cache. */
  private static Mount importer;

  private static Mount trainer;

  @BeforeAll
  static void mount() throws IOException {
    s3 = MemoryS3Server.start();
    objects = s3.bucket("datasets");
    cluster = SharedCluster.get();
    importer = cluster.unmounted(SharedCluster.newFileSystem(Storage.BUCKET), "cache_size=0");
    trainer = cluster.unmounted(importer.fileSystem(), "ro,passthrough");
    Mount.mountAll(importer, trainer);
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(trainer, importer);
    s3.close();
  }

  @AfterEach
  void theSourceHasReceivedNoWrite() {
    assertThat(s3.writeRequests()).isEmpty();
  }

  /** Imports or refreshes a prefix, into the directory of the same name. */
  private static void importPrefix(String name) {
    curvefs(
            "import",
            "s3://datasets/" + name + "/",
            importer.path(name),
            "--endpoint",
            s3.endpoint(),
            "--anonymous",
            "--delete")
        .ok();
  }

  private static long sourceReads() {
    return s3.requests().stream().filter(LoggedS3Request::isObjectRead).count();
  }

  private static void assertContent(Path file, byte[] expected) throws IOException {
    assertThat(ByteBuffer.wrap(Files.readAllBytes(file))).isEqualTo(ByteBuffer.wrap(expected));
  }

  @Test
  void warmed_files_are_read_from_disk_and_by_the_kernel() throws IOException {
    MemoryObject shard = objects.putGenerated("warm/shard", LARGE, 1);
    byte[] edited = objects.putGenerated("warm/edited", LARGE, 2).bytes();
    objects.put("warm/small", "a label");
    importPrefix("warm");
    edited[0]++;
    Files.write(importer.path("warm/edited"), new byte[] {edited[0]}, StandardOpenOption.WRITE);

    long reads = sourceReads();
    Warmup.run("add", trainer.path("warm")).ok();
    assertThat(sourceReads()).isGreaterThanOrEqualTo(reads + 5);
    reads = sourceReads();
    double opens = trainer.counted(LOCAL_OPENS);
    assertContent(trainer.path("warm/shard"), shard.bytes());
    assertContent(trainer.path("warm/edited"), edited);
    assertThat(trainer.path("warm/small")).hasContent("a label");
    assertThat(trainer.counted(LOCAL_OPENS)).isEqualTo(opens + 2);
    assertThat(sourceReads()).isEqualTo(reads);
  }

  @Test
  void another_host_reads_warmed_blocks_from_memcached() throws IOException {
    MemoryObject shard = objects.putGenerated("shared/shard", LARGE, 3);
    importPrefix("shared");
    try (Memcached server = Memcached.start("-m", "64")) {
      cluster.cacheCluster("add", "imports", server.address()).ok();
      cluster.cacheCluster("bind", "imports", "--fs", importer.fileSystem()).ok();

      Warmup.run("add", "--storage", "memcached", importer.path("shared")).ok();
      long reads = sourceReads();
      assertContent(trainer.path("shared/shard"), shard.bytes());
      assertThat(sourceReads()).isEqualTo(reads);
    } finally {
      cluster.cacheCluster("unbind", "--fs", importer.fileSystem()).ok();
      cluster.cacheCluster("remove", "imports").ok();
    }
  }

  @Test
  void a_changed_object_is_stale_until_the_logged_command_has_run() throws IOException {
    objects.putGenerated("changed/train/shard", LARGE, 4);
    importPrefix("changed");
    MemoryObject second = objects.putGenerated("changed/train/shard", LARGE, 5);
    Path file = trainer.path("changed/train/shard");
    assertThatThrownBy(() -> Files.readAllBytes(file)).hasMessageContaining(STALE);
    assertThat(trainer.log())
        .containsOnlyOnce("s3://datasets/changed/train/shard has changed")
        .contains("curvefs import s3://datasets/changed/train/ DIRECTORY");
    Shell.Result warmup = Warmup.run("add", file);
    assertThat(warmup.exit()).isNotZero();
    assertThat(warmup.out() + warmup.err())
        .contains("has changed since it was imported")
        .doesNotContain("datasets");

    curvefs("import", "s3://datasets/changed/train/", importer.path("changed/train")).ok();
    assertContent(file, second.bytes());
  }

  @Test
  void an_open_file_gets_no_pages_of_the_version_that_replaces_it() throws IOException {
    long size = 100L << 30; // its end is beyond any read-ahead
    MemoryObject first = objects.putGenerated("open/shard", size, 6);
    importPrefix("open");
    try (RandomAccessFile old = new RandomAccessFile(importer.path("open/shard").toFile(), "r")) {
      assertThat(readAt(old, 0)).isEqualTo(first.read(0, 1000));
      MemoryObject second = objects.putGenerated("open/shard", size, 7);
      importPrefix("open");
      try (RandomAccessFile now = new RandomAccessFile(importer.path("open/shard").toFile(), "r")) {
        assertThat(readAt(now, 0)).isEqualTo(second.read(0, 1000));
        assertThat(readAt(now, size - 1000)).isEqualTo(second.read(size - 1000, 1000));
        assertThatThrownBy(() -> readAt(old, size - 1000)).hasMessageContaining(STALE);
      }
    }
  }

  private static byte[] readAt(RandomAccessFile file, long offset) throws IOException {
    byte[] bytes = new byte[1000];
    file.seek(offset);
    file.readFully(bytes);
    return bytes;
  }

  @Test
  @Tag("long")
  void concurrent_readers_get_one_whole_version_or_an_error() throws Exception {
    Random random = new Random(TestSeed.get());
    List<String> keys = List.of("model/a", "model/b", "model/c", "model/d");
    int[] sizes = {20_000, 700_000, 700_000, LARGE};
    Map<String, Set<Integer>> versions = new ConcurrentHashMap<>();
    keys.forEach(key -> versions.put(key, ConcurrentHashMap.newKeySet()));
    objects.put("model/keeps-the-prefix", "x");
    importPrefix("model");
    Mount withoutOpens = cluster.mount(importer.fileSystem(), "ro,no_open");

    AtomicBoolean isDone = new AtomicBoolean();
    ExecutorService threads = Executors.newCachedThreadPool();
    List<Future<Integer>> readers = new ArrayList<>();
    try {
      for (Mount mount : List.of(importer, importer, trainer, withoutOpens)) {
        Random choices = new Random(random.nextLong());
        readers.add(
            threads.submit(
                () -> {
                  int wholeReads = 0;
                  while (!isDone.get()) {
                    String key = keys.get(choices.nextInt(keys.size()));
                    wholeReads += readsOneVersion(mount.path(key), versions.get(key)) ? 1 : 0;
                  }
                  return wholeReads;
                }));
      }
      for (int round = 0; round < 12; round++) {
        for (int change = 0; change < 6; change++) {
          String key = keys.get(random.nextInt(keys.size()));
          if (random.nextInt(5) == 0) {
            objects.delete(key);
          } else {
            byte[] content = new byte[sizes[random.nextInt(sizes.length)]];
            random.nextBytes(content);
            versions.get(key).add(Arrays.hashCode(content));
            objects.put(key, content);
          }
          if (change % 3 == 1) {
            importPrefix("model");
          }
        }
      }
    } finally {
      isDone.set(true);
      threads.shutdown();
    }
    int wholeReads = 0;
    for (Future<Integer> reader : readers) {
      wholeReads += reader.get();
    }
    assertThat(wholeReads).isPositive();
    withoutOpens.unmount();

    importPrefix("model");
    for (String key : keys) {
      for (Mount mount : List.of(importer, trainer)) {
        if (objects.get(key).isPresent()) {
          assertContent(mount.path(key), objects.get(key).get().bytes());
        } else {
          assertThatThrownBy(() -> Files.readAllBytes(mount.path(key)))
              .isInstanceOf(NoSuchFileException.class);
        }
      }
    }
  }

  /** Returns false if the file is missing or stale. */
  private static boolean readsOneVersion(Path file, Set<Integer> versions)
      throws InterruptedException {
    Thread.sleep(2); // leaves processor time for the imports
    try (InputStream reader = Files.newInputStream(file)) {
      int version = Arrays.hashCode(reader.readAllBytes());
      assertThat(versions).as("the versions of %s", file).contains(version);
      return true;
    } catch (IOException e) {
      if (!(e instanceof NoSuchFileException)) {
        assertThat(e).hasMessageContaining(STALE);
      }
      return false;
    }
  }
}
