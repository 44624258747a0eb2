package io.curvefs.client.volume;

import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;

/**
 * Memory that devices read from and write to: nothing else is ever shown to a device. So an
 * operation that was given up, whose buffer the device may use later still, costs this memory and
 * spoils neither a page nor a caller's buffer. Thread-safe: each thread has its own, and may use it
 * for one operation at a time.
 */
final class Staging {
  /** Longest transfer: 1 MiB. */
  static final int BYTES_MAX = 1 << 20;

  private static final int BYTES_MIN = 64 << 10;

  private static final ThreadLocal<ByteBuffer> MEMORY =
      ThreadLocal.withInitial(() -> memory(BYTES_MIN));

  private Staging() {}

  /**
   * This thread's memory, position 0, with whatever was in it before.
   *
   * @param bytes 1 to {@link #BYTES_MAX}
   */
  static ByteBuffer of(int bytes) {
    ByteBuffer memory = MEMORY.get();
    if (memory.capacity() < bytes) {
      memory = memory(bytes <= BYTES_MAX / 4 ? BYTES_MAX / 4 : BYTES_MAX);
      MEMORY.set(memory);
    }
    return memory.clear().limit(bytes);
  }

  /** An operation of this thread was given up: its memory is left to the device. */
  static void abandon() {
    MEMORY.remove();
  }

  /** Zeros in a block from a byte on, which may lie before or behind it. */
  static void zeroFrom(ByteBuffer block, long from) {
    for (long i = Math.max(0, from); i < VolumeLayout.BLOCK_BYTES; i++) {
      block.put((int) i, (byte) 0);
    }
  }

  private static ByteBuffer memory(int bytes) {
    return ByteBuffer.allocateDirect(bytes + VolumeLayout.BLOCK_BYTES)
        .alignedSlice(VolumeLayout.BLOCK_BYTES)
        .limit(bytes)
        .slice();
  }
}
