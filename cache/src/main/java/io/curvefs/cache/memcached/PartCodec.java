package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * Converts a part's content to and from its stored form, which has the same length and a tag that
 * binds it to the part's identity. Thread-safe. Buffers are used from position to limit.
 */
sealed interface PartCodec permits CrcPartCodec, EncryptingPartCodec {
  int tagBytes();

  /** Appends the tag and the stored form to {@code value}. Changes none of the other buffers. */
  void encode(ByteBuffer identity, List<ByteBuffer> content, ByteBuffer value);

  /**
   * Replaces the stored form with the content, in place. No position changes.
   *
   * @return whether {@link #encode} produced this data; if not, nobody may read the buffers
   */
  boolean decode(ByteBuffer identity, byte[] tag, List<ByteBuffer> stored);
}
