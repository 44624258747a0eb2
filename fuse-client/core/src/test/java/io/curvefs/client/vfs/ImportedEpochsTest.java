package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.ImportedDataset;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Counts the metadata requests of epochs over imported files under leases, with the default
 * timeouts.
 */
@Timeout(240)
@Tag("extended")
class ImportedEpochsTest {
  private static final int IMPORTED_FILES = 200;

  private static LocalCluster cluster;
  private static ImportedDataset dataset;

  @BeforeAll
  static void writeDataset(@TempDir Path directory) throws Exception {
    cluster = LocalCluster.start(directory, 1, 1, LocalCluster.SHORT_COOLDOWN);
    cluster.createFileSystem("imported");
    dataset = new ImportedDataset(cluster, "imported");
    dataset.addAll(
        IntStream.range(0, IMPORTED_FILES)
            .mapToObj(file -> name(file).toStringUtf8())
            .map(name -> dataset.objects.put(ImportedDataset.PREFIX + "train/" + name, name))
            .toList());
    // An inode that has just changed is not leased.
    Thread.sleep(2 * LocalCluster.SHORT_COOLDOWN.cooldown().toMillis());
  }

  @AfterAll
  static void stopCluster() throws IOException {
    dataset.close();
    cluster.close();
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("n01440764_" + number + "_of_a_dataset_with_long_names.JPEG");
  }

  private static LocalMount mount(String fileSystem, int knownFiles) throws Exception {
    Duration second = Duration.ofSeconds(1);
    MetaOptions options =
        new MetaOptions(
            second,
            second,
            Duration.ZERO,
            Duration.ZERO,
            Duration.ofMinutes(1),
            knownFiles,
            true,
            null);
    LocalMount mount =
        new LocalMount(cluster, fileSystem, options, 64 << 20, UnaryOperator.identity());
    while (!mount.namespace.isLeased(InodeId.ROOT, name(0))) {
      mount.namespace.fetchChild(InodeId.ROOT, name(0));
      Thread.sleep(10);
    }
    return mount;
  }

  private static InodeId lookUp(Vfs vfs, InodeId parent, ByteString name) throws IOException {
    var found = vfs.paths().lookup(parent, name);
    return found.id();
  }

  private static double requests(LocalMount mount) {
    return List.of("LOOKUP", "OPEN", "GET_INODES", "GET_FILES", "GET_CHUNKS", "LIST_DIRECTORY")
        .stream()
        .mapToDouble(mount::requests)
        .sum();
  }

  private static void readImportedFiles(Vfs vfs) throws IOException {
    for (int file = 0; file < IMPORTED_FILES; file++) {
      long handle = vfs.handles().open(lookUp(vfs, vfs.root(), name(file)), OpenMode.READ).handle();
      ByteBuffer data = ByteBuffer.allocate(100);
      vfs.reads().read(handle, 0, data);
      vfs.handles().release(handle);
      assertThat(ByteString.copyFrom(data.flip())).isEqualTo(name(file));
    }
  }

  @Test
  void the_second_epoch_over_imported_files_finds_their_objects_without_a_request()
      throws Exception {
    try (LocalMount mount = mount("imported", 10 * IMPORTED_FILES)) {
      readImportedFiles(mount.vfs);
      Thread.sleep(1_100); // only leases may serve the next epoch
      mount.dropBlocks();
      double before = requests(mount);
      readImportedFiles(mount.vfs);
      assertThat(requests(mount)).isEqualTo(before);
      assertThat(mount.cacheStatistics().sourceLoads()).isEqualTo(2 * IMPORTED_FILES);
    }
  }
}
