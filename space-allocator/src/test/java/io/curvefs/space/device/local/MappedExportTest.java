package io.curvefs.space.device.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.BlockDeviceContract;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.MappedExport;
import io.curvefs.space.device.testing.SparseFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A block device with a server behind it, which can fall silent. */
@Tag("root")
class MappedExportTest extends BlockDeviceContract {
  @TempDir Path directory;

  private MappedExport export;

  @Override
  protected BlockDevice open() throws IOException {
    if (export == null) {
      export = new MappedExport(directory, SparseFile.withSize(directory.resolve("image"), BYTES));
    }
    return BlockDeviceFactory.open(export.uri(), DeviceOptions.DEFAULT);
  }

  @AfterEach
  void unmap() {
    device.close();
    export.close();
  }

  /** The kernel tells of a failed write once, and here nobody waits for that any more. */
  @Tag("long") // a flush may take twenty times as long as other operations
  @Test
  void a_flush_that_was_given_up_and_fails_later_still_counts() throws IOException {
    try (BlockDevice impatient =
        BlockDeviceFactory.open(
            export.uri(), DeviceOptions.DEFAULT.withTimeout(Duration.ofSeconds(4)))) {
      impatient.write(Blocks.random(4096, 1), 0);
      export.process().suspend();
      assertThatThrownBy(impatient::flush).isInstanceOf(IOException.class);
      long epoch = impatient.epoch();
      export.process().kill();
      while (!impatient.isSettled()) {
        LockSupport.parkNanos(1_000_000);
      }
      assertThat(impatient.epoch()).isGreaterThan(epoch);
    }
  }

  @Test
  @Tag("extended")
  void a_read_that_is_not_answered_is_left_behind_and_others_go_on_when_the_server_does()
      throws IOException {
    ByteBuffer content = Blocks.random(8192, 1);
    device.write(content, 0);
    ByteBuffer into = ByteBuffer.allocateDirect(8192).alignedSlice(4096);
    try (BlockDevice impatient =
        BlockDeviceFactory.open(
            export.uri(), DeviceOptions.DEFAULT.withTimeout(Duration.ofSeconds(4)))) {
      export.process().suspend();
      try {
        assertThatThrownBy(() -> impatient.read(into.limit(4096), 0))
            .isInstanceOf(DeviceTimeoutException.class)
            .hasMessageContaining(export.uri());
        assertThat(impatient.isSettled()).isFalse();
      } finally {
        export.process().resume();
      }
      while (!impatient.isSettled()) {
        LockSupport.parkNanos(1_000_000);
      }
      assertThat(into).as("came late").isEqualTo(content.slice(0, 4096));
      assertThat(Blocks.read(impatient, 4096, 4096)).isEqualTo(content.slice(4096, 4096));
    }
  }

  @Test
  void an_error_from_the_kernel_leaves_a_write_unanswered_and_retries_add_no_more()
      throws IOException {
    List<BooleanSupplier> unanswered = new ArrayList<>();
    DeviceOptions options =
        DeviceOptions.DEFAULT
            .withLeaseClock(() -> 0)
            .withVerifier(raw -> raw.read(ByteBuffer.allocateDirect(4096), 0));
    try (BlockDevice verified = BlockDeviceFactory.open(export.uri(), options)) {
      verified.write(Blocks.random(4096, 1), 0, unanswered::add);
      export.process().kill();
      for (int i = 0; i < 3; i++) {
        assertThatThrownBy(() -> verified.write(Blocks.random(4096, 2), 0, unanswered::add))
            .isInstanceOf(IOException.class);
      }
    }
    assertThat(unanswered).hasSize(1).noneMatch(BooleanSupplier::getAsBoolean);
  }

  @Test
  @Tag("extended")
  void a_write_that_is_stuck_at_the_close_is_answered_later_and_then_releases_the_device()
      throws IOException {
    List<BooleanSupplier> unanswered = new ArrayList<>();
    DeviceOptions exclusive = DeviceOptions.DEFAULT.onlyUnused();
    export.process().suspend();
    try (BlockDevice impatient =
        BlockDeviceFactory.open(export.uri(), exclusive.withTimeout(Duration.ofSeconds(1)))) {
      while (unanswered.isEmpty()) { // on a busy host, a write can time out before it starts
        assertThatThrownBy(() -> impatient.write(Blocks.random(4096, 1), 0, unanswered::add))
            .isInstanceOf(IOException.class);
      }
      assertThat(unanswered).noneMatch(BooleanSupplier::getAsBoolean);
    } finally {
      export.process().resume();
    }

    long deadline = System.nanoTime() + Duration.ofSeconds(30).toNanos();
    while (!opens(exclusive)) {
      assertThat(deadline - System.nanoTime()).as("time left for the release").isPositive();
      LockSupport.parkNanos(1_000_000);
    }
    assertThat(unanswered).hasSize(1).allMatch(BooleanSupplier::getAsBoolean);
  }

  private boolean opens(DeviceOptions options) {
    try {
      BlockDeviceFactory.open(export.uri(), options).close();
      return true;
    } catch (IOException e) {
      return false;
    }
  }
}
