package io.curvefs.client.file.volume;

import io.curvefs.space.VolumeLayout;
import java.nio.ByteBuffer;

/**
 * Per-thread bounce buffer, the only memory ever passed to a device. A device may still access the
 * buffer of a timed-out operation; only this buffer is then lost, and no page or caller's buffer is
 * corrupted. Thread-safe: each thread has its own buffer and may use it for one operation at a
 * time.
 */
final class BounceBuffer {
  /** Maximum transfer size: 1 MiB. */
  static final int BYTES_MAX = 1 << 20;

  private static final int BYTES_MIN = 64 << 10;

  private static final ThreadLocal<ByteBuffer> MEMORY =
      ThreadLocal.withInitial(() -> memory(BYTES_MIN));

  private BounceBuffer() {}

  /**
   * Returns this thread's buffer at position 0, with its previous content.
   *
   * @param bytes the size, 1 to {@link #BYTES_MAX}
   */
  static ByteBuffer of(int bytes) {
    ByteBuffer memory = MEMORY.get();
    if (memory.capacity() < bytes) {
      memory = memory(bytes <= BYTES_MAX / 4 ? BYTES_MAX / 4 : BYTES_MAX);
      MEMORY.set(memory);
    }
    return memory.clear().limit(bytes);
  }

  /**
   * Discards this thread's buffer after an operation timed out, because the device may still use
   * it.
   */
  static void abandon() {
    MEMORY.remove();
  }

  /** Zeroes a block from an offset to its end. The offset may be outside the block. */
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
