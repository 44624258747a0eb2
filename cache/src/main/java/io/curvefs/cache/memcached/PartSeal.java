package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * What ties the content of a part to its identity. Concurrent: yes. Buffers are read from position
 * to limit, and left as they are.
 */
sealed interface PartSeal permits CrcSeal, KeyedSeal {
  /** The length of a seal. */
  int bytes();

  /** A seal for these bytes; not always the same one. */
  byte[] of(ByteBuffer identity, List<ByteBuffer> content);

  /** Whether {@link #of} has made the seal for these bytes. */
  boolean fits(byte[] seal, ByteBuffer identity, List<ByteBuffer> content);
}
