package io.curvefs.cache.page;

import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A handle for one allocation of {@link PagePool#PAGE_BYTES} bytes of direct memory. The memory is
 * reused after release but the handle is not, so use after release is always detected. Thread-safe,
 * but access to the bytes is not synchronized.
 */
public final class BufferPage {
  final PagePool pool;
  final int number;
  private final AtomicReference<@Nullable ByteBuffer> memory;

  BufferPage(PagePool pool, int number, ByteBuffer memory) {
    this.number = number;
    this.pool = pool;
    this.memory = new AtomicReference<>(memory);
  }

  /**
   * Returns a new writable view of the page, from position 0 to {@link PagePool#PAGE_BYTES}. It
   * contains whatever the previous owner left, and must not be used after release.
   *
   * @throws IllegalStateException if the page was released
   */
  public ByteBuffer buffer() {
    ByteBuffer lent = memory.get();
    if (lent == null) {
      throw new IllegalStateException("page used after its release");
    }
    return lent.duplicate();
  }

  void markReleased() {
    if (memory.getAndSet(null) == null) {
      throw new IllegalStateException("page released twice");
    }
  }
}
