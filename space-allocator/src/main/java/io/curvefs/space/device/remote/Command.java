package io.curvefs.space.device.remote;

import java.util.function.LongSupplier;

/**
 * A command for a remote device. The memory at its address must stay valid until the command
 * completes.
 */
public sealed interface Command {

  /** Whether the command has expired and must not be sent or retried. */
  default boolean isVoid() {
    return false;
  }

  /**
   * The time at which the right to modify a range expires. Its blocks may belong to another file
   * afterwards.
   *
   * @param clock a clock that keeps running while this host is suspended
   */
  record Expiry(LongSupplier clock, long nanos) {
    private boolean isPast() {
      return clock.getAsLong() - nanos > 0;
    }
  }

  /** Fills memory from the device. */
  record Read(long address, int length, long offset) implements Command {}

  /** Writes memory to the device. */
  record Write(long address, int length, long offset, Expiry expiry) implements Command {
    @Override
    public boolean isVoid() {
      return expiry.isPast();
    }
  }

  /** Makes all acknowledged writes durable, including those of other connections. */
  record Flush() implements Command {}

  /** Discards a range. */
  record Discard(long offset, long length, Expiry expiry) implements Command {
    @Override
    public boolean isVoid() {
      return expiry.isPast();
    }
  }
}
