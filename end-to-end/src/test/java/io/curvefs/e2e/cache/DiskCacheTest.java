package io.curvefs.e2e.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Mounts of one host that name the same cache directories. */
@Timeout(300)
@Tag("extended")
class DiskCacheTest {
  /** Of one block each: enough that both directories get some. */
  private static final int FILES = 24;

  private static final String ON_DISK = "curvefs.cache.blocks{tier=disk}";
  private static final String HITS = "curvefs.cache.hits{tier=disk}";

  @Test
  void what_one_mount_reads_or_writes_all_take_from_the_cache_directories_that_they_share()
      throws Exception {
    Cluster cluster = SharedCluster.get();
    String fileSystem = SharedCluster.newFileSystem();
    Path first = cluster.directory().resolve("shared-1");
    Path second = cluster.directory().resolve("shared-2");
    String shared = "cache_dir=" + first + ":" + second;
    Mount writer = cluster.mount(fileSystem, shared, "cache_populate=read");
    Mount reader = cluster.mount(fileSystem, shared);

    write(writer, "read");
    assertThat(writer.counted(ON_DISK)).isZero();
    assertThat(gets(reader, "read")).isGreaterThanOrEqualTo(FILES);
    awaitOnDisk(reader, FILES);
    assertThat(first.resolve(uuidOf(first)).resolve("blocks")).isNotEmptyDirectory();
    assertThat(second.resolve(uuidOf(second)).resolve("blocks")).isNotEmptyDirectory();

    write(reader, "written");
    awaitOnDisk(reader, 2 * FILES);
    MountControlClient.containing(reader.root()).dropMemory();
    assertThat(gets(reader, "written")).as("of what it wrote itself").isZero();
    reader.unmount();

    MountControlClient.containing(writer.root()).dropMemory();
    assertThat(gets(writer, "read") + gets(writer, "written")).as("of the other's").isZero();

    // A cache that is full of one dataset takes the next, once another mount has removed the first.
    Mount full =
        cluster.mount(
            fileSystem, "cache_dir=" + cluster.directory().resolve("full"), "cache_files=" + FILES);
    gets(full, "read");
    awaitOnDisk(full, FILES);
    readFromDisk(full, "read");
    LocalFiles.deleteTree(writer.path("read"));
    gets(full, "written");
    Await.until(
        "the removed files are replaced",
        Duration.ofSeconds(60),
        () -> full.counted("curvefs.cache.evictions{tier=disk}") == FILES);
    awaitOnDisk(full, FILES);
    readFromDisk(full, "written");
    full.unmount();
    writer.unmount();
  }

  private static void readFromDisk(Mount mount, String directory) throws IOException {
    MountControlClient.containing(mount.root()).dropMemory();
    double before = mount.counted(HITS);
    Shell.bash(
        mount.path(directory),
        "for f in *; do dd if=$f of=/dev/null bs=1M iflag=direct status=none; done");
    Await.until(
        "a hit for each file", Duration.ofSeconds(60), () -> mount.counted(HITS) >= before + FILES);
  }

  private static void write(Mount mount, String directory) throws IOException {
    Files.createDirectory(mount.path(directory));
    for (int i = 0; i < FILES; i++) {
      Files.write(mount.path(directory + "/" + i), content(i));
    }
  }

  /** GETs that reading all of a directory costs. */
  private static double gets(Mount mount, String directory) throws IOException {
    double before = mount.distinctGets();
    for (int i = 0; i < FILES; i++) {
      assertThat(Files.readAllBytes(mount.path(directory + "/" + i))).isEqualTo(content(i));
    }
    return mount.distinctGets() - before;
  }

  private static byte[] content(int file) {
    byte[] content = new byte[100_000];
    new Random(file).nextBytes(content);
    return content;
  }

  private static void awaitOnDisk(Mount mount, int blocks) {
    Await.until(
        blocks + " blocks on disk", Duration.ofSeconds(60), () -> mount.counted(ON_DISK) == blocks);
  }

  /** The file system's own directory: others lie beside it. */
  private static String uuidOf(Path cache) throws Exception {
    try (var names = Files.list(cache)) {
      return names
          .map(path -> path.getFileName().toString())
          .filter(name -> name.matches("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"))
          .findFirst()
          .orElseThrow();
    }
  }
}
