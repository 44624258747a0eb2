package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.jspecify.annotations.Nullable;

/**
 * Performs small direct I/O reads through kernel AIO, without a handoff to another thread. The
 * caller waits on the kernel itself and can still time out. Reads that the kernel cannot start
 * without blocking are left to {@link BlockingIoPool}. Thread-safe.
 *
 * <p>A small read through FUSE takes 3 to 6 context switches, and even a C program on libfuse
 * reaches only 0.38 to 0.47 of the rate without FUSE. This class saves two switches, and is 1.6
 * times as fast as a separate thread ({@code FioComparison loop}). One thread for all completions
 * would gain at most 30 %, and containers forbid io_uring by default.
 */
final class AioReader {
  /** For larger reads, the cost of a thread handoff is negligible. */
  private static final int BYTES_MAX = 256 << 10;

  private final int descriptor;
  private final BlockingIoPool lanes;

  /** Most recently used first, because its memory is still in the CPU cache. */
  private final Deque<AioContext> idle = new ConcurrentLinkedDeque<>();

  /**
   * @param descriptor opened for direct I/O; if negative, this reader is disabled
   */
  AioReader(int descriptor, BlockingIoPool lanes) {
    this.descriptor = descriptor;
    this.lanes = lanes;
  }

  /**
   * Attempts a read.
   *
   * @param into a direct buffer, filled from its position, which does not change
   * @return the number of bytes read; the caller must read any remainder with a blocking call,
   *     which also reports the cause of a failure
   * @throws DeviceTimeoutException if the device does not respond; it may still access the buffer
   */
  long read(ByteBuffer into, long length, long offset) throws DeviceTimeoutException {
    long address = NativeMemory.address(into);
    boolean eligible = length <= BYTES_MAX && address % BlockDevice.BLOCK_BYTES == 0;
    if (descriptor < 0 || !eligible || !lanes.tryEnter()) {
      return 0;
    }
    AioContext queue = begin(address, length, offset);
    if (queue == null) {
      lanes.leave();
      return 0;
    }
    if (!queue.await(lanes.timeoutNanos())) {
      throw lanes.abandon("a read", () -> awaitEnd(queue, into));
    }
    long found = queue.result();
    idle.push(queue);
    lanes.leave();
    return Math.max(0, found);
  }

  private @Nullable AioContext begin(long address, long length, long offset) {
    AioContext queue = idle.poll();
    if (queue == null) {
      queue = AioContext.open();
    }
    if (queue != null && !queue.read(descriptor, address, length, offset)) {
      idle.push(queue);
      return null;
    }
    return queue;
  }

  /**
   * Waits for a timed-out read to finish.
   *
   * @param reachable the buffer, which is kept reachable until the kernel has stopped writing to it
   */
  private void awaitEnd(AioContext queue, ByteBuffer reachable) {
    try {
      while (!queue.await(Long.MAX_VALUE)) {
        // wait indefinitely
      }
    } finally {
      Reference.reachabilityFence(reachable);
    }
    idle.push(queue);
  }

  /** Closes the reader. No read may be in flight or start afterwards. */
  void close() {
    idle.forEach(AioContext::close);
    idle.clear();
  }
}
