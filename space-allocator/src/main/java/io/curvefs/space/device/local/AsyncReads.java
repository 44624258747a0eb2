package io.curvefs.space.device.local;

import io.curvefs.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceTimeoutException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import org.jspecify.annotations.Nullable;

/**
 * Small reads past the page cache that wake nobody but their caller, who waits for the kernel
 * itself, and still goes after the bound. What the kernel could not begin without waiting is left
 * to {@link Lanes}. Thread-safe.
 */
final class AsyncReads {
  /** For longer ones it does not matter who waits. */
  private static final int BYTES_MAX = 256 << 10;

  private final int descriptor;
  private final Lanes lanes;

  /** The last one used first: its memory is in the processor's cache. */
  private final Deque<KernelQueue> idle = new ConcurrentLinkedDeque<>();

  /**
   * @param descriptor opened for direct I/O; below 0: there is none, and nothing is read here
   */
  AsyncReads(int descriptor, Lanes lanes) {
    this.descriptor = descriptor;
    this.lanes = lanes;
  }

  /**
   * Reads.
   *
   * @param into direct; from its position on, which does not move
   * @return how much was read: the rest, or all of it, is for somebody who may wait, and is told
   *     why it fails
   * @throws DeviceTimeoutException when the device does not answer; it may use the buffer still
   */
  long read(ByteBuffer into, long length, long offset) throws DeviceTimeoutException {
    long address = NativeMemory.address(into);
    boolean suits = length <= BYTES_MAX && address % BlockDevice.BLOCK_BYTES == 0;
    if (descriptor < 0 || !suits || !lanes.tryEnter()) {
      return 0;
    }
    KernelQueue queue = begin(address, length, offset);
    if (queue == null) {
      lanes.leave();
      return 0;
    }
    if (!queue.await(lanes.timeoutNanos())) {
      throw lanes.leaveBehind("a read", () -> awaitEnd(queue, into));
    }
    long found = queue.result();
    idle.push(queue);
    lanes.leave();
    return Math.max(0, found);
  }

  private @Nullable KernelQueue begin(long address, long length, long offset) {
    KernelQueue queue = idle.poll();
    if (queue == null) {
      queue = KernelQueue.open();
    }
    if (queue != null && !queue.read(descriptor, address, length, offset)) {
      idle.push(queue);
      return null;
    }
    return queue;
  }

  /**
   * @param reachable until the kernel does not write to it any more
   */
  private void awaitEnd(KernelQueue queue, ByteBuffer reachable) {
    try {
      while (!queue.await(Long.MAX_VALUE)) {
        // as long as it takes
      }
    } finally {
      Reference.reachabilityFence(reachable);
    }
    idle.push(queue);
  }

  /** Only when no read is under way, and none begins. */
  void close() {
    idle.forEach(KernelQueue::close);
    idle.clear();
  }
}
