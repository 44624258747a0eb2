package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A reader keeps a cached file open and never asks for its attributes, as with O_DIRECT. */
@Timeout(120)
@Tag("extended")
class CachedVolumeReadTest {
  private static final String NAME = "fast";
  private static final int BLOCK = 4096;
  private static final int BLOCKS = 256;

  private static LocalCluster cluster;
  private static LocalVolumeMount writer;

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1, LocalCluster.SHORT_COOLDOWN);
    cluster.createVolumeFileSystem(NAME, 60, 160);
    writer = new LocalVolumeMount(cluster, NAME);
  }

  @AfterAll
  static void stop() {
    writer.close();
    cluster.close();
  }

  @Test
  void under_a_lease_reads_send_no_request_and_see_the_next_overwrite() throws Exception {
    InodeId file = create("leased");
    try (LocalVolumeMount reader = reader(Duration.ZERO, true)) {
      while (reader.namespace.leasedAttributes(file) == null) {
        Thread.sleep(20);
        reader.namespace.freshAttributes(file);
      }
      long handle = openCached(reader, file);

      assertThatAnEpochIsFree(reader, handle);

      overwrite(file, 2);
      assertThat(read(reader, handle, 1)).isEqualTo(2);
      reader.vfs.handles().release(handle);
    }
  }

  @Test
  void without_a_lease_reads_see_an_overwrite_once_the_attributes_expire() throws Exception {
    InodeId file = create("unleased");
    try (LocalVolumeMount reader = reader(Duration.ofHours(1), false)) {
      long handle = openCached(reader, file);
      assertThatAnEpochIsFree(reader, handle);

      reader.namespace.expire(file);
      double requests = requests(reader);
      long deviceReads = reader.deviceReads();
      readEpoch(reader, handle);
      assertThat(requests(reader) - requests).as("an unchanged file").isEqualTo(1);
      assertThat(reader.deviceReads()).isEqualTo(deviceReads);

      overwrite(file, 2);
      reader.namespace.expire(file);
      assertThat(reader.vfs.reads().borrow(handle, BLOCK, 128 * BLOCK)).isNull();
      assertThat(read(reader, handle, 1)).isEqualTo(2);
      reader.vfs.handles().release(handle);
    }
  }

  private static void assertThatAnEpochIsFree(LocalVolumeMount reader, long handle)
      throws IOException {
    double requests = requests(reader);
    long deviceReads = reader.deviceReads();
    readEpoch(reader, handle);
    reader.vfs.reads().borrow(handle, BLOCK, 128 * BLOCK).close();
    assertThat(requests(reader)).isEqualTo(requests);
    assertThat(reader.deviceReads()).isEqualTo(deviceReads);
  }

  private static double requests(LocalVolumeMount reader) {
    return Stream.of("GET_INODES", "GET_CHUNKS", "GET_VERSIONS")
        .mapToDouble(reader::requests)
        .sum();
  }

  private static LocalVolumeMount reader(Duration attributeTimeout, boolean leases)
      throws IOException {
    Duration none = Duration.ZERO;
    Duration operationMax = Duration.ofSeconds(60);
    LocalVolumeMount reader =
        new LocalVolumeMount(
            cluster,
            NAME,
            new MetaOptions(attributeTimeout, none, none, none, operationMax, 1000, leases, null));
    reader.enableCache();
    return reader;
  }

  private static long openCached(LocalVolumeMount reader, InodeId file) throws IOException {
    reader.warmUp(file);
    return reader.vfs.handles().open(file, OpenMode.READ).handle();
  }

  private static InodeId create(String name) throws IOException {
    CallerIdentity root = new CallerIdentity(0, 0);
    OpenResult created =
        writer.vfs.handles().createOpen(root, InodeId.ROOT, ByteString.copyFromUtf8(name), 0644);
    InodeId file = writer.vfs.handles().inodeOf(created.handle());
    writer.vfs.handles().release(created.handle());
    overwrite(file, 1);
    return file;
  }

  private static void overwrite(InodeId file, int value) throws IOException {
    byte[] data = new byte[BLOCKS * BLOCK];
    Arrays.fill(data, (byte) value);
    long handle = writer.vfs.handles().open(file, OpenMode.WRITE).handle();
    writer.vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(data));
    writer.vfs.handles().release(handle);
  }

  private static void readEpoch(LocalVolumeMount reader, long handle) throws IOException {
    for (int block = 0; block < BLOCKS; block++) {
      assertThat(read(reader, handle, block)).isEqualTo(1);
    }
  }

  private static int read(LocalVolumeMount reader, long handle, int block) throws IOException {
    ByteBuffer data = ByteBuffer.allocate(BLOCK);
    reader.vfs.reads().read(handle, (long) block * BLOCK, data);
    return data.get(0);
  }
}
