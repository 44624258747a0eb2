package io.curvefs.space.device.identity;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceRefusedException;
import io.curvefs.space.device.DeviceTimeoutException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A device that is used only as long as it is the one that is wanted. For devices without
 * connections: those look at each.
 */
public final class RecognisedDevice implements BlockDevice {
  private final BlockDevice device;
  private final IdentityCheck identity;
  private final long lookNanosMax;

  /** What the device had not made durable before it was another one may be lost. */
  private final AtomicLong refusals = new AtomicLong();

  private RecognisedDevice(BlockDevice device, DeviceOptions options) {
    this.device = device;
    this.identity = new IdentityCheck(options.recognition(), options.leaseNanos());
    this.lookNanosMax = options.timeout().toNanos() / 3;
  }

  /**
   * Takes a device over, and closes it when it is refused.
   *
   * @throws DeviceRefusedException when it is another one
   */
  public static RecognisedDevice of(BlockDevice device, DeviceOptions options) throws IOException {
    RecognisedDevice recognised = new RecognisedDevice(device, options);
    try {
      recognised.identity.require(device);
      return recognised;
    } catch (IOException | RuntimeException e) {
      device.close();
      throw e;
    }
  }

  /** Something to be done with the device. */
  @FunctionalInterface
  private interface Operation<T> {
    T run() throws IOException;
  }

  private <T> T checked(Operation<T> operation) throws IOException {
    long lookNanos;
    try {
      lookNanos = identity.require(device);
    } catch (DeviceRefusedException e) {
      refusals.incrementAndGet();
      throw e;
    }
    if (lookNanos > lookNanosMax) {
      // The operation has a bound of its own, and whoever asked for it counts on one: his right to
      // write may have run out, also while this host was suspended.
      throw new DeviceTimeoutException(
          device.name() + ": timed out verifying that it is still the same device");
    }
    T result;
    try {
      result = operation.run();
    } catch (IOException e) {
      identity.failed();
      throw e;
    }
    identity.succeeded();
    return result;
  }

  @Override
  public String name() {
    return device.name();
  }

  @Override
  public long size() {
    return device.size();
  }

  @Override
  public long refreshSize() throws IOException {
    return checked(device::refreshSize);
  }

  @Override
  public void read(ByteBuffer into, long offset) throws IOException {
    checked(
        () -> {
          device.read(into, offset);
          return true;
        });
  }

  @Override
  public void write(ByteBuffer from, long offset) throws IOException {
    checked(
        () -> {
          device.write(from, offset);
          return true;
        });
  }

  @Override
  public void flush() throws IOException {
    checked(
        () -> {
          device.flush();
          return true;
        });
  }

  @Override
  public long epoch() {
    return device.epoch() + refusals.get();
  }

  @Override
  public boolean discard(long offset, long length) throws IOException {
    return checked(() -> device.discard(offset, length));
  }

  @Override
  public boolean isSettled() {
    return device.isSettled();
  }

  @Override
  public Duration lateWritesMax() {
    return device.lateWritesMax();
  }

  @Override
  public void close() {
    device.close();
  }
}
