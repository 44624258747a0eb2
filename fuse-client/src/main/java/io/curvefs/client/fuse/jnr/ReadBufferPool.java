package io.curvefs.client.fuse.jnr;

import io.curvefs.runtime.libc.NativeMemory;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Buffers in huge pages for the replies to large reads. The kernel pins a buffer for a direct read
 * of the disk cache and again for the reply, which costs less in huge pages. The threads share the
 * buffers and take the first free one, so memory follows the number of concurrent reads.
 * Thread-safe.
 *
 * <p>Invariant: a buffer belongs to the thread that has set its bit. The memory is never freed,
 * because a thread that is blocked on a hung disk may still use it.
 */
final class ReadBufferPool {
  static final int NONE = -1;
  static final int BUFFERS = Integer.SIZE;

  /** Shorter reads do not bypass the page cache, and have few pages to pin. */
  private static final int READ_BYTES_MIN = 64 << 10;

  private static final long BYTES = (long) BUFFERS * FuseReplies.DATA_BYTES_MAX;
  private static final int ALL = -1;

  private final long memory;
  private final ByteBuffer[] buffers = new ByteBuffer[BUFFERS];
  private final AtomicInteger used = new AtomicInteger();

  ReadBufferPool() {
    memory =
        NativeMemory.useHugePages(
            NativeMemory.allocateUninitialized(BYTES + NativeMemory.HUGE_PAGE_BYTES), BYTES);
    for (int i = 0; i < BUFFERS; i++) {
      long address = memory + (long) i * FuseReplies.DATA_BYTES_MAX;
      buffers[i] = NativeMemory.buffer(address, FuseReplies.DATA_BYTES_MAX);
    }
  }

  /** Returns the number of a buffer, or {@link #NONE} if the read is short or all are in use. */
  int acquire(long readBytes) {
    if (readBytes < READ_BYTES_MIN) {
      return NONE;
    }
    int before = used.getAndUpdate(bits -> bits | (bits + 1)); // sets the lowest clear bit
    return before == ALL ? NONE : Integer.numberOfTrailingZeros(~before);
  }

  /** Returns an acquired buffer, empty and writable to its end. */
  ByteBuffer buffer(int number) {
    return buffers[number].clear();
  }

  /** Releases the result of {@link #acquire}. */
  void release(int number) {
    if (number != NONE) {
      used.getAndAdd(-(1 << number));
    }
  }

  /** Returns the memory to the system, unless a buffer is in use. */
  void trim() {
    if (used.compareAndSet(0, ALL)) {
      NativeMemory.discard(memory, BYTES);
      used.set(0);
    }
  }
}
