package io.curvefs.cache.page;

import java.nio.ByteBuffer;
import java.util.List;

/** A part of some content, which it holds a reference to until it is closed. */
public record PagedRange(PagedBytes content, int offset, int length) implements AutoCloseable {
  /** The bytes as new read-only buffers, in order. Must not be touched after the close. */
  public List<ByteBuffer> buffers() {
    return content.buffers(offset, length);
  }

  @Override
  public void close() {
    content.release();
  }
}
