package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * Computes the AES-256-GCM tag of some content, with a nonce of 12 zeros and no associated data.
 * Concurrent: yes. Buffers are read from position to limit, and left as they are.
 */
@FunctionalInterface
public interface GcmTagCalculator {
  int BYTES = 16;
  int NONCE_BYTES = 12;

  /**
   * @param key 32 bytes that are used for no other content
   */
  byte[] of(byte[] key, List<ByteBuffer> content);
}
