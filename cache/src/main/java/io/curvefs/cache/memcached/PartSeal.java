package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * Computes and verifies the tag that binds a part's content to its identity. Thread-safe. Buffers
 * are read from position to limit and are not modified.
 */
sealed interface PartSeal permits CrcSeal, KeyedSeal {
  /** Returns the length of a tag. */
  int bytes();

  /** Computes a tag for this data; not necessarily deterministic. */
  byte[] of(ByteBuffer identity, List<ByteBuffer> content);

  /** Returns whether the tag was produced by {@link #of} for this data. */
  boolean fits(byte[] seal, ByteBuffer identity, List<ByteBuffer> content);
}
