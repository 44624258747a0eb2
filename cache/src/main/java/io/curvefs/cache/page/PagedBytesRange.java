package io.curvefs.cache.page;

import java.nio.ByteBuffer;
import java.util.List;

/** A range of paged content. Holds a reference to the content until it is closed. */
public record PagedBytesRange(PagedBytes content, int offset, int length) implements AutoCloseable {
  /** Returns new read-only views of the range, in order. They must not be used after close. */
  public List<ByteBuffer> buffers() {
    return content.buffers(offset, length);
  }

  @Override
  public void close() {
    content.release();
  }
}
