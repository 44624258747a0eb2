package io.curvefs.space.device.identity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.LostWritesException;
import io.curvefs.space.device.UnusableDeviceException;
import io.curvefs.space.device.fault.FaultyDevice;
import io.curvefs.space.device.testing.Blocks;
import io.curvefs.space.device.testing.MemoryDevice;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class IdentityCheckedDeviceTest {
  private static final int BLOCK = BlockDevice.BLOCK_BYTES;

  private final AtomicInteger looks = new AtomicInteger();
  private boolean right = true;

  private void look(String name) throws UnusableDeviceException {
    looks.incrementAndGet();
    if (!right) {
      throw new UnusableDeviceException(name + " is another one");
    }
  }

  @Test
  void a_device_in_use_is_looked_at_once_and_again_when_it_was_idle() throws IOException {
    AtomicLong now = new AtomicLong();
    DeviceIdentityCheck check = new DeviceIdentityCheck(device -> look(device.name()), now::get);
    MemoryDevice device = new MemoryDevice(BLOCK);
    for (int i = 0; i < 100; i++) {
      now.addAndGet(90_000_000);
      check.verifyIfNeeded(device);
      check.succeeded();
    }
    assertThat(looks).hasValue(1);
    now.addAndGet(110_000_000);
    right = false;
    assertThatThrownBy(() -> check.verifyIfNeeded(device))
        .isInstanceOf(UnusableDeviceException.class);
    assertThatThrownBy(() -> check.verifyIfNeeded(device))
        .isInstanceOf(UnusableDeviceException.class);
    right = true;
    check.verifyIfNeeded(device);
    check.verifyIfNeeded(device);
    assertThat(looks).hasValue(4);
  }

  @Test
  void a_device_that_became_another_while_it_failed_is_refused_until_the_right_one_is_back()
      throws IOException {
    FaultyDevice faulty = new FaultyDevice(new MemoryDevice(64 * BLOCK));
    BlockDevice device =
        IdentityCheckedDevice.of(
            faulty, DeviceOptions.DEFAULT.withVerifier(found -> look(found.name())));
    long epoch = device.epoch();
    device.write(Blocks.random(BLOCK, 1), 0);
    faulty.failNth(FaultyDevice.Operation.WRITE, 1);
    assertThatThrownBy(() -> device.write(Blocks.random(BLOCK, 2), BLOCK))
        .isInstanceOf(IOException.class);
    right = false;
    assertThatThrownBy(() -> device.write(Blocks.random(BLOCK, 2), 0))
        .isInstanceOf(UnusableDeviceException.class)
        .hasMessageContaining("another one");
    assertThatThrownBy(device::flush).isInstanceOf(UnusableDeviceException.class);
    assertThatThrownBy(() -> device.discard(0, BLOCK)).isInstanceOf(UnusableDeviceException.class);
    right = true;
    assertThat(Blocks.read(device, 0, BLOCK)).isEqualTo(Blocks.random(BLOCK, 1));
    assertThatThrownBy(() -> device.flushSince(epoch)).isInstanceOf(LostWritesException.class);
  }

  @Test
  void a_host_that_slept_while_it_looked_writes_nothing() throws IOException {
    AtomicLong lease = new AtomicLong();
    AtomicLong slept = new AtomicLong();
    MemoryDevice memory = new MemoryDevice(64 * BLOCK);
    BlockDevice device =
        IdentityCheckedDevice.of(
            memory,
            DeviceOptions.DEFAULT
                .withVerifier(found -> lease.addAndGet(slept.get()))
                .withLeaseClock(lease::get));
    device.write(Blocks.random(BLOCK, 1), 0);
    lease.addAndGet(1_000_000_000); // idle: the device is looked at again
    slept.set(DeviceOptions.DEFAULT.timeout().toNanos());
    assertThatThrownBy(() -> device.write(Blocks.random(BLOCK, 2), 0))
        .isInstanceOf(DeviceTimeoutException.class);
    assertThat(Blocks.read(memory, 0, BLOCK)).isEqualTo(Blocks.random(BLOCK, 1));
  }
}
