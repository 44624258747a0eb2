package io.curvefs.objectstore.s3.http;

import java.nio.ByteBuffer;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Semaphore;
import java.util.function.IntFunction;

/**
 * Buffers for encrypted data. The most recently released one is reused first, because it is likely
 * to be in the CPU's cache. Large buffers are limited in number, and small ones by the number of
 * requests in flight. Thread-safe.
 */
final class TlsBufferPool {
  /** Enough for any one record. */
  static final int SMALL_BYTES = 20 << 10;

  static final int LARGE_BUFFERS_MAX = 128;

  private final Deque<ByteBuffer> small = new ConcurrentLinkedDeque<>();
  private final Deque<ByteBuffer> large = new ConcurrentLinkedDeque<>();
  private final Semaphore largePermits = new Semaphore(LARGE_BUFFERS_MAX);
  private final int largeBytes;
  private final IntFunction<ByteBuffer> allocator;

  TlsBufferPool(int largeBytes, IntFunction<ByteBuffer> allocator) {
    this.largeBytes = largeBytes;
    this.allocator = allocator;
  }

  /** Returns a cleared buffer, which may be smaller than wanted. Never waits. */
  ByteBuffer acquire(long wantedBytes) {
    boolean isLarge = wantedBytes > SMALL_BYTES && largePermits.tryAcquire();
    ByteBuffer pooled = (isLarge ? large : small).pollFirst();
    return pooled != null ? pooled.clear() : allocator.apply(isLarge ? largeBytes : SMALL_BYTES);
  }

  void release(ByteBuffer buffer) {
    if (buffer.capacity() == largeBytes) {
      large.addFirst(buffer);
      largePermits.release();
    } else {
      small.addFirst(buffer);
    }
  }
}
