package io.curvefs.space.format;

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
import io.curvefs.space.device.testing.VolumeServer;
import io.curvefs.space.format.VolumeHeaderOperations.OverwriteMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Servers at whose address there is another volume when they come back. */
@Tag("packages")
class ForeignVolumeTest {
  private static final long BYTES = 64 << 20;
  private static final int BLOCK = BlockDevice.BLOCK_BYTES;
  private static final long DATA_AT = 2 << 20;

  private static VolumeHeader format(Path image) throws IOException {
    try (BlockDevice device =
        BlockDeviceFactory.open(
            "file://" + SparseFile.withSize(image, BYTES), DeviceOptions.DEFAULT)) {
      return VolumeHeaderOperations.format(
          device,
          new VolumeHeader(
              UUID.randomUUID(),
              1,
              UUID.randomUUID(),
              BLOCK,
              VolumeHeader.GROUP_BLOCKS,
              BYTES,
              "",
              Instant.EPOCH,
              1),
          OverwriteMode.REFUSED);
    }
  }

  abstract static class OverServer {
    @TempDir Path directory;

    private Path served;
    private Path ours;
    private VolumeHeader wanted;
    VolumeServer server;
    BlockDevice device;

    /** Starts a server over whatever has this name. */
    abstract VolumeServer start(Path image) throws IOException;

    void open(Duration timeout) throws IOException {
      ours = directory.resolve("ours");
      wanted = format(ours);
      served = Files.createLink(directory.resolve("served"), ours);
      server = start(served);
      device =
          BlockDeviceFactory.open(
              server.uri(),
              DeviceOptions.DEFAULT
                  .withTimeout(timeout)
                  .withVerifier(VolumeHeaderOperations.verifierFor(wanted.identity())));
      device.write(Blocks.random(BLOCK, 1), DATA_AT);
      device.flush();
    }

    /** Puts another file in the place of the one that is served. */
    void put(Path image) throws IOException {
      Files.delete(served);
      Files.createLink(served, image);
    }

    @AfterEach
    void end() {
      if (device != null) {
        device.close();
      }
      server.close();
    }

    private void refused(ThrowingCallable operation, String found) {
      assertThatThrownBy(operation)
          .hasMessageContainingAll(
              server.uri(), found, wanted.identity().toString(), "right device");
    }

    void refusesEverything(String found) {
      refused(() -> device.write(Blocks.random(BLOCK, 2), DATA_AT), found);
      refused(() -> device.discard(DATA_AT, BLOCK), found);
      refused(() -> Blocks.read(device, DATA_AT, BLOCK), found);
      refused(() -> device.flush(), found);
      refused(() -> device.refreshSize(), found);
    }

    private void isUsedAgain() throws IOException {
      long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
      while (true) {
        try {
          assertThat(Blocks.read(device, DATA_AT, BLOCK)).isEqualTo(Blocks.random(BLOCK, 1));
          break;
        } catch (UnusableDeviceException e) {
          assertThat(System.nanoTime()).isLessThan(deadline);
          LockSupport.parkNanos(10_000_000);
        }
      }
      device.write(Blocks.random(BLOCK, 3), DATA_AT);
      device.flushSince(device.epoch());
    }

    @Test
    void another_volume_is_left_alone_and_the_right_one_is_used_again() throws IOException {
      open(Duration.ofSeconds(20));
      Path theirs = directory.resolve("theirs");
      VolumeHeader other = format(theirs);
      Path before = Files.copy(theirs, directory.resolve("before"));

      put(theirs);
      server.restart();
      refusesEverything(other.identity().toString());
      assertThat(Files.mismatch(theirs, before)).isEqualTo(-1);

      put(ours);
      server.restart();
      isUsedAgain();
    }

    @Test
    void a_device_that_is_no_volume_any_more_is_left_alone() throws IOException {
      open(Duration.ofSeconds(20));
      Path blank = SparseFile.withSize(directory.resolve("blank"), BYTES);
      put(blank);
      server.restart();
      refusesEverything("no volume header");
      assertThat(SparseFile.allocated(blank)).isZero();
    }
  }

  @Nested
  class NbdkitTest extends OverServer {
    @Override
    VolumeServer start(Path image) throws IOException {
      return NbdServer.nbdkitOnPort(directory, "file", image.toString());
    }
  }

  @Nested
  class QemuTest extends OverServer {
    @Override
    VolumeServer start(Path image) throws IOException {
      return NbdServer.qemuNbd(directory, image);
    }
  }

  @Nested
  @Tag("root")
  class IscsiTest extends OverServer {
    private TgtServer target;

    @Override
    VolumeServer start(Path image) throws IOException {
      target = new TgtServer(directory, image);
      return target;
    }

    @Test
    @Tag("extended")
    void a_unit_that_is_replaced_beneath_its_session_is_left_alone() throws IOException {
      open(Duration.ofSeconds(2));
      Path theirs = directory.resolve("theirs");
      VolumeHeader other = format(theirs);
      Path before = Files.copy(theirs, directory.resolve("before"));
      target.removeUnit();
      assertThatThrownBy(() -> Blocks.read(device, DATA_AT, BLOCK))
          .isInstanceOf(DeviceTimeoutException.class);
      put(theirs);
      target.addUnit();
      refusesEverything(other.identity().toString());
      assertThat(Files.mismatch(theirs, before)).isEqualTo(-1);
    }
  }
}
