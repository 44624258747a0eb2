package io.curvefs.space.device.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.LoopDevice;
import io.curvefs.space.device.testing.SparseFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Reads that their caller waits for itself; {@link MappedExportTest} has a server that hangs. */
@Timeout(120)
@Tag("root")
class AioReaderTest {
  private static final int BYTES = 1 << 20;

  @TempDir private Path directory;
  private final ByteBuffer content = Blocks.random(BYTES, 1);
  private final ByteBuffer into = ByteBuffer.allocateDirect(2 * 4096).alignedSlice(4096);
  private LoopDevice loop;
  private int descriptor;

  @BeforeEach
  void open() throws IOException {
    Path image = SparseFile.withSize(directory.resolve("image"), BYTES);
    byte[] bytes = new byte[BYTES];
    content.duplicate().get(bytes);
    Files.write(image, bytes);
    loop = LoopDevice.over(image);
    descriptor = LocalDeviceKind.BLOCK.open("test", loop.path(), true, false);
  }

  @AfterEach
  void close() {
    LibC.INSTANCE.close(descriptor);
    loop.close();
  }

  @Test
  void a_read_of_a_block_device_needs_no_other_thread() throws IOException {
    BlockingIoPool lanes = new BlockingIoPool("test", Duration.ofSeconds(30), System::nanoTime);
    AioReader reads = new AioReader(descriptor, lanes);
    for (int block : new int[] {3, 200, 7}) {
      assertThat(reads.read(into, 4096, block * 4096L)).isEqualTo(4096);
      assertThat(into.slice(0, 4096)).isEqualTo(content.slice(block * 4096, 4096));
    }
    assertThat(reads.read(into, 4096, BYTES)).as("behind the end").isZero();
    assertThat(lanes.shutDown()).isTrue();
    reads.close();
  }

  @Test
  void a_read_that_takes_too_long_is_left_behind_until_it_ends() {
    BlockingIoPool lanes = new BlockingIoPool("test", Duration.ZERO, System::nanoTime);
    AioReader reads = new AioReader(descriptor, lanes);
    assertThatThrownBy(() -> reads.read(into, 4096, 0))
        .isInstanceOf(DeviceTimeoutException.class)
        .hasMessageContaining("a read did not complete");
    while (!lanes.isSettled()) {
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(into.slice(0, 4096)).isEqualTo(content.slice(0, 4096));
    assertThat(lanes.shutDown()).isTrue();
    reads.close();
  }
}
