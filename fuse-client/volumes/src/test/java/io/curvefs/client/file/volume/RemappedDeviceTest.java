package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.space.BlockRange;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A device that, like /dev/nbd0, can be mapped again only after its last close. */
class RemappedDeviceTest {
  private static final BlockRange BLOCK = new BlockRange(FakeVolumeMeta.VOLUME | 1, 1);

  private final Simulation simulation = new Simulation(1);
  private final VolumeDevices devices =
      new VolumeDevices(number -> open(), new VolumeMeters(), simulation.driver());
  private @Nullable IOException failure;
  private int descriptors;

  @AfterEach
  void end() {
    simulation.close();
  }

  @Test
  void a_disconnected_device_is_closed_and_its_unflushed_writes_count_as_lost() {
    simulation.run(
        () -> {
          VolumeDevices.UnflushedVolumes written = new VolumeDevices.UnflushedVolumes();
          written.add(devices, BLOCK);
          failure = new IOException("disconnected");
          assertThatThrownBy(() -> devices.read(BLOCK)).hasMessage("disconnected");
          pause(1);
          assertThatThrownBy(() -> devices.read(BLOCK)).hasMessage("disconnected");

          mapAgain();
          assertThatThrownBy(() -> devices.flush(written)).isInstanceOf(LostWritesException.class);
        });
  }

  @Test
  void an_idle_mount_closes_it_too_each_time() {
    simulation.run(
        () -> {
          devices.open(1);
          for (int i = 0; i < 2; i++) {
            pause(60);
            failure = new IOException("disconnected");
            pause(11);
            mapAgain();
          }
        });
  }

  @Test
  void a_slow_device_stays_open_until_the_kernel_gives_up() {
    simulation.run(
        () -> {
          devices.open(1);
          failure = new DeviceTimeoutException("slow");
          pause(60);
          assertThat(descriptors).isOne();

          failure = new IOException("disconnected");
          pause(11);
          mapAgain();
        });
  }

  private void mapAgain() throws IOException {
    assertThat(descriptors).isZero();
    failure = null;
    pause(2);
    devices.read(BLOCK);
    assertThat(devices.failedVolumes()).isEmpty();
    assertThat(descriptors).isOne();
  }

  private void pause(int seconds) {
    simulation.driver().pause(Duration.ofSeconds(seconds));
  }

  private BlockDevice open() throws IOException {
    MappedDevice device = new MappedDevice();
    device.requireWorking();
    descriptors++;
    return device;
  }

  private final class MappedDevice implements BlockDevice {
    private boolean isClosed;

    void requireWorking() throws IOException {
      if (isClosed) {
        throw new IOException("closed");
      }
      if (failure != null) {
        throw failure;
      }
    }

    @Override
    public String name() {
      return "block:///dev/nbd0";
    }

    @Override
    public long size() {
      return 4 << 20;
    }

    @Override
    public long refreshSize() {
      return size();
    }

    @Override
    public void read(ByteBuffer into, long offset) throws IOException {
      requireWorking();
    }

    @Override
    public void write(ByteBuffer from, long offset) throws IOException {
      requireWorking();
    }

    @Override
    public void flush() throws IOException {
      requireWorking();
    }

    @Override
    public long epoch() {
      return 0;
    }

    @Override
    public boolean discard(long offset, long length) {
      return false;
    }

    @Override
    public boolean holdsMapping() {
      return true;
    }

    @Override
    public void close() {
      descriptors -= isClosed ? 0 : 1;
      isClosed = true;
    }
  }
}
