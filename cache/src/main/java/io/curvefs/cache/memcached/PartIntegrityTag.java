package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * Computes and verifies the tag that binds a part's content to its identity. Thread-safe. Buffers
 * are read from position to limit and are not modified.
 */
sealed interface PartIntegrityTag permits CrcIntegrityTag, MacIntegrityTag {
  /** Returns the length of a tag. */
  int bytes();

  /** Computes a tag for this data; not necessarily deterministic. */
  byte[] compute(ByteBuffer identity, List<ByteBuffer> content);

  /** Returns whether the tag was produced by {@link #compute} for this data. */
  boolean verify(byte[] seal, ByteBuffer identity, List<ByteBuffer> content);
}
