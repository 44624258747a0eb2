package io.curvefs.space.device.remote;

import io.curvefs.space.device.UnansweredWriteListener;
import java.util.function.LongSupplier;

/**
 * A command for a remote device. The memory at its address must stay valid until the command
 * completes.
 */
public sealed interface RemoteDeviceIoCommand {

  /** Whether the command has expired and must not be sent or retried. */
  default boolean isExpired() {
    return false;
  }

  default UnansweredWriteListener listener() {
    return UnansweredWriteListener.NONE;
  }

  /**
   * The time at which the right to modify a range expires. Its blocks may belong to another file
   * afterwards.
   *
   * @param clock a clock that keeps running while this host is suspended
   */
  record WriteLeaseExpiry(LongSupplier clock, long nanos) {
    private boolean isPast() {
      return clock.getAsLong() - nanos > 0;
    }
  }

  /** Fills memory from the device. */
  record Read(long address, int length, long offset) implements RemoteDeviceIoCommand {}

  /** Writes memory to the device. */
  record Write(
      long address,
      int length,
      long offset,
      WriteLeaseExpiry expiry,
      UnansweredWriteListener listener)
      implements RemoteDeviceIoCommand {
    @Override
    public boolean isExpired() {
      return expiry.isPast();
    }
  }

  /** Makes all acknowledged writes durable, including those of other connections. */
  record Flush() implements RemoteDeviceIoCommand {}

  /** Discards a range. */
  record Discard(
      long offset, long length, WriteLeaseExpiry expiry, UnansweredWriteListener listener)
      implements RemoteDeviceIoCommand {
    @Override
    public boolean isExpired() {
      return expiry.isPast();
    }
  }
}
