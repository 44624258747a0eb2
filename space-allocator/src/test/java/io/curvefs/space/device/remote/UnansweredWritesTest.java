package io.curvefs.space.device.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.open.BlockDeviceFactory;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.NbdServer;
import io.curvefs.space.device.testing.SparseFile;
import io.curvefs.space.device.testing.TgtServer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("extended")
@Tag("packages")
class UnansweredWritesTest {
  /** With a clock that stands still, only new connections and failures cause an identity check. */
  private static final DeviceOptions OPTIONS = DeviceOptions.DEFAULT.withLeaseClock(() -> 0);

  @TempDir Path directory;
  private final ByteBuffer content = Blocks.random(4096, 1);
  private final List<BooleanSupplier> unanswered = new ArrayList<>();

  @Test
  void the_first_copy_of_a_resent_command_stays_unanswered() throws IOException {
    String crashOnce = "if mkdir " + directory + "/$1; then kill -9 $PPID; fi";
    try (NbdServer server =
            NbdServer.nbdkitOnSocket(
                directory,
                "eval",
                "get_size=echo 64M",
                "pread=head -c $3 /dev/zero",
                "flush=:",
                "pwrite=cat > /dev/null; " + crashOnce,
                "trim=" + crashOnce);
        BlockDevice device = BlockDeviceFactory.open(server.uri(), OPTIONS)) {
      device.write(content, 0, isAnswered -> recordAndRestart(isAnswered, server));
      assertThat(unanswered).hasSize(1);
      assertThat(device.discard(0, 4096, isAnswered -> recordAndRestart(isAnswered, server)))
          .isTrue();
      device.write(content, 0, unanswered::add);
    }
    assertThat(unanswered).hasSize(2).noneMatch(BooleanSupplier::getAsBoolean);
  }

  private void recordAndRestart(BooleanSupplier isAnswered, NbdServer server) {
    unanswered.add(isAnswered);
    try {
      server.restart();
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  @Tag("root")
  void a_silent_target_leaves_one_copy_unanswered_however_often_the_write_is_retried()
      throws IOException {
    try (TgtServer server =
            new TgtServer(directory, SparseFile.withSize(directory.resolve("image"), 64 << 20));
        BlockDevice device =
            BlockDeviceFactory.open(server.uri(), OPTIONS.withTimeout(Duration.ofSeconds(4)))) {
      server.process().suspend();
      assertThatThrownBy(() -> device.write(content, 0, unanswered::add))
          .isInstanceOf(DeviceTimeoutException.class);
    }
    assertThat(unanswered).hasSize(1).noneMatch(BooleanSupplier::getAsBoolean);
  }

  @Test
  void a_write_that_is_rejected_or_never_sent_is_not_reported() throws IOException {
    AtomicLong nanos = new AtomicLong();
    AtomicLong step = new AtomicLong();
    AtomicBoolean replaced = new AtomicBoolean();
    DeviceOptions options =
        OPTIONS
            .withLeaseClock(() -> nanos.addAndGet(step.get()))
            .withVerifier(
                device -> {
                  if (replaced.get()) {
                    throw new UnusableDeviceException("another volume");
                  }
                });
    try (NbdServer server =
        NbdServer.nbdkitOnSocket(
            directory, "--filter=error", "memory", "64M", "error=ENOSPC", "error-pwrite-rate=1")) {
      BlockDevice device = BlockDeviceFactory.open(server.uri(), options);
      try (device) {
        assertFailsUnreported(device, "No space");
        step.set(Duration.ofDays(1).toNanos());
        assertFailsUnreported(device, "suspended");
        step.set(0);
        replaced.set(true);
        assertFailsUnreported(device, "another volume");
      }
      assertFailsUnreported(device, "closed");
    }
  }

  private void assertFailsUnreported(BlockDevice device, String reason) {
    assertThatThrownBy(() -> device.write(content, 0, unanswered::add))
        .hasMessageContaining(reason);
    assertThat(unanswered).isEmpty();
  }
}
