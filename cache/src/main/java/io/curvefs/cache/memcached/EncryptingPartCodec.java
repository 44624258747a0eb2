package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * Encrypts and authenticates the content with AES-256-GCM. The tag consists of:
 *
 * <pre>
 * salt      16 random bytes
 * GCM tag   16 bytes, with a nonce of 12 zeros and the key HMAC-SHA256(cache key, identity + salt)
 * </pre>
 *
 * GCM must never process two messages with the same key and nonce, and many hosts encrypt without
 * coordination, so each value gets its own key. A key repeats only if two hosts draw the same salt
 * for the same part.
 */
final class EncryptingPartCodec implements PartCodec {
  static final int KEY_BYTES = 32;

  private static final int SALT_BYTES = 16;
  private static final int FINGERPRINT_BYTES = 8;
  private static final String HMAC = "HmacSHA256";

  private final GcmCipher cipher;
  private final SecretKeySpec key;
  private final SecureRandom random = new SecureRandom();

  /**
   * @param key the cache key, {@link #KEY_BYTES} long
   */
  EncryptingPartCodec(byte[] key, GcmCipher cipher) {
    if (key.length != KEY_BYTES) {
      throw new IllegalArgumentException(
          "a key for memcached has %d bytes, not %d".formatted(KEY_BYTES, key.length));
    }
    this.cipher = cipher;
    this.key = new SecretKeySpec(key, HMAC);
  }

  /** Returns 16 hex digits that identify the key without revealing it. */
  String fingerprint() {
    ByteBuffer purpose = StandardCharsets.US_ASCII.encode("fingerprint");
    return HexFormat.of().formatHex(derived(purpose, new byte[0]), 0, FINGERPRINT_BYTES);
  }

  @Override
  public int tagBytes() {
    return SALT_BYTES + GcmCipher.TAG_BYTES;
  }

  @Override
  public void encode(ByteBuffer identity, List<ByteBuffer> content, ByteBuffer value) {
    byte[] salt = new byte[SALT_BYTES];
    random.nextBytes(salt);
    int gcmTagAt = value.put(salt).position();
    value.position(gcmTagAt + GcmCipher.TAG_BYTES);
    value.put(gcmTagAt, cipher.encrypt(derived(identity, salt), content, value));
  }

  @Override
  public boolean decode(ByteBuffer identity, byte[] tag, List<ByteBuffer> stored) {
    return cipher.decrypt(
        derived(identity, Arrays.copyOf(tag, SALT_BYTES)),
        stored,
        Arrays.copyOfRange(tag, SALT_BYTES, tagBytes()));
  }

  private byte[] derived(ByteBuffer purpose, byte[] salt) {
    try {
      Mac mac = Mac.getInstance(HMAC);
      mac.init(key);
      mac.update(purpose.duplicate());
      return mac.doFinal(salt);
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every Java has HMAC-SHA256", e);
    }
  }
}
