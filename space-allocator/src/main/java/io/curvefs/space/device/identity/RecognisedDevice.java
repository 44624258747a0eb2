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
 * Wraps a device and allows I/O only while its identity is verified. For devices without
 * connections; connection-based devices verify each connection themselves.
 */
public final class RecognisedDevice implements BlockDevice {
  private final BlockDevice device;
  private final IdentityCheck identity;
  private final long lookNanosMax;

  /**
   * Number of identity mismatches. Added to the epoch, because unflushed writes may be lost when a
   * device is replaced.
   */
  private final AtomicLong refusals = new AtomicLong();

  private RecognisedDevice(BlockDevice device, DeviceOptions options) {
    this.device = device;
    this.identity = new IdentityCheck(options.recognition(), options.leaseNanos());
    this.lookNanosMax = options.timeout().toNanos() / 3;
  }

  /**
   * Takes ownership of a device, and closes it if verification fails.
   *
   * @throws DeviceRefusedException if it is a different device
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

  /** An operation on the device. */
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
      // The operation gets its own full timeout, but the caller allows for only one. Its write
      // lease may have expired during a slow check, including while this host was suspended.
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
