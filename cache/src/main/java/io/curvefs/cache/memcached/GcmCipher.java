package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * AES-256-GCM with a nonce of 12 zeros and no associated data. Thread-safe. The buffers of a list
 * are used from position to limit, and their positions do not change.
 */
public interface GcmCipher {
  int TAG_BYTES = 16;
  int NONCE_BYTES = 12;

  /**
   * Appends the ciphertext to {@code out}, and returns the tag. The plaintext does not change.
   *
   * @param key 32 bytes that encrypt nothing else
   */
  byte[] encrypt(byte[] key, List<ByteBuffer> plaintext, ByteBuffer out);

  /**
   * Decrypts in place.
   *
   * @return whether the tag is right; if not, nobody may read the buffers
   */
  boolean decrypt(byte[] key, List<ByteBuffer> ciphertext, byte[] tag);
}
