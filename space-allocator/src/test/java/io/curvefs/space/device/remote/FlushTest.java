package io.curvefs.space.device.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.NbdServer;
import io.curvefs.space.device.testing.SparseFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Flushes that a server takes its time for, or refuses. */
@Tag("packages")
class FlushTest {
  private static final int BLOCK = BlockDevice.BLOCK_BYTES;

  @TempDir Path directory;

  /**
   * @param flush a line of shell
   */
  private NbdServer server(String flush) throws IOException {
    Path image = SparseFile.withSize(directory.resolve("image"), 64 << 20);
    return NbdServer.nbdkitOnPort(
        directory,
        "eval",
        "get_size=echo 64M",
        "pread=dd if=" + image + " skip=$4 count=$3 iflag=count_bytes,skip_bytes status=none",
        "pwrite=dd of=" + image + " seek=$4 conv=notrunc oflag=seek_bytes status=none",
        "can_flush=exit 0",
        "flush=" + flush);
  }

  @Test
  @Tag("extended")
  void a_flush_may_take_longer_than_other_operations_and_loses_nothing() throws Exception {
    try (NbdServer server = server("sleep 4");
        BlockDevice device =
            BlockDeviceFactory.open(
                server.uri(), DeviceOptions.DEFAULT.withTimeout(Duration.ofSeconds(3)))) {
      long epoch = device.epoch();
      ByteBuffer content = Blocks.random(BLOCK, 1);
      device.write(content, 0);
      device.flushSince(epoch);
      assertThat(device.epoch()).isEqualTo(epoch);
      assertThat(Blocks.read(device, 0, BLOCK)).isEqualTo(content);
    }
  }

  /** It flushes twice, the second time while nobody else can write. */
  @Test
  void what_a_look_at_the_size_could_not_flush_counts_as_lost_for_all_who_have_written()
      throws Exception {
    Path once = directory.resolve("once");
    try (NbdServer server =
            server("[ -e " + once + " ] && { echo EIO >&2; exit 1; }; touch " + once);
        BlockDevice device = BlockDeviceFactory.open(server.uri(), DeviceOptions.DEFAULT)) {
      long epoch = device.epoch();
      device.write(Blocks.random(BLOCK, 1), 0);
      assertThatThrownBy(device::refreshSize).isInstanceOf(IOException.class);
      assertThat(device.epoch()).isGreaterThan(epoch);
    }
  }
}
