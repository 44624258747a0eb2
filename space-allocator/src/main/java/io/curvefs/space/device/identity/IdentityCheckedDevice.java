package io.curvefs.space.device.identity;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.DeviceTimeoutException;
import io.curvefs.space.device.UnansweredWriteListener;
import io.curvefs.space.device.UnusableDeviceException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Wraps a device and allows I/O only while its identity is verified. For devices without
 * connections; connection-based devices verify each connection themselves.
 */
public final class IdentityCheckedDevice implements BlockDevice {
  private final BlockDevice device;
  private final DeviceIdentityCheck identity;
  private final long verifyNanosMax;

  /**
   * Number of identity mismatches. Added to the epoch, because unflushed writes may be lost when a
   * device is replaced.
   */
  private final AtomicLong mismatches = new AtomicLong();

  private IdentityCheckedDevice(BlockDevice device, DeviceOptions options) {
    this.device = device;
    this.identity = new DeviceIdentityCheck(options.verifier(), options.leaseNanos());
    this.verifyNanosMax = options.timeout().toNanos() / 3;
  }

  /**
   * Takes ownership of a device, and closes it if verification fails.
   *
   * @throws UnusableDeviceException if it is a different device
   */
  public static IdentityCheckedDevice of(BlockDevice device, DeviceOptions options)
      throws IOException {
    IdentityCheckedDevice recognised = new IdentityCheckedDevice(device, options);
    try {
      recognised.identity.verifyIfNeeded(device);
      return recognised;
    } catch (IOException | RuntimeException e) {
      device.close();
      throw e;
    }
  }

  /** An operation on the device. */
  @FunctionalInterface
  private interface DeviceOperation<T> {
    T run() throws IOException;
  }

  private <T> T checked(DeviceOperation<T> operation) throws IOException {
    long verifyNanos;
    try {
      verifyNanos = identity.verifyIfNeeded(device);
    } catch (UnusableDeviceException e) {
      mismatches.incrementAndGet();
      throw e;
    }
    if (verifyNanos > verifyNanosMax) {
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
    write(from, offset, UnansweredWriteListener.NONE);
  }

  @Override
  public void write(ByteBuffer from, long offset, UnansweredWriteListener listener)
      throws IOException {
    checked(
        () -> {
          device.write(from, offset, listener);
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
    return device.epoch() + mismatches.get();
  }

  @Override
  public boolean discard(long offset, long length) throws IOException {
    return discard(offset, length, UnansweredWriteListener.NONE);
  }

  @Override
  public boolean discard(long offset, long length, UnansweredWriteListener listener)
      throws IOException {
    return checked(() -> device.discard(offset, length, listener));
  }

  @Override
  public boolean holdsMapping() {
    return device.holdsMapping();
  }

  @Override
  public boolean completesWritesOnExit() {
    return device.completesWritesOnExit();
  }

  @Override
  public boolean isSettled() {
    return device.isSettled();
  }

  @Override
  public void close() {
    device.close();
  }
}
