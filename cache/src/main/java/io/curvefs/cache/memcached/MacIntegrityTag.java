package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * An integrity tag that is a message authentication code:
 *
 * <pre>
 * salt    16 random bytes
 * tag     16 bytes: the AES-256-GCM tag over the content, with a nonce of 12 zeros and the key
 *         HMAC-SHA256(key of the file system, identity + salt)
 * </pre>
 *
 * GCM must never process two messages with the same key and nonce, and many hosts sign without
 * coordination, so each value gets its own key.
 *
 * <p>The content is encrypted and the ciphertext discarded. GMAC, which treats it as associated
 * data, would be equivalent, but the JDK buffers such data on the heap and processes it in one
 * call, which is not compiled to CPU intrinsics until gigabytes have passed.
 *
 * <p>AES-GCM is the JDK's fastest keyed checksum: 700 MiB per CPU second, against 210 for
 * HMAC-SHA512, 90 for Poly1305 and 30 for GMAC ({@code bench/run micro cache PartIntegrityTag}).
 * With OpenSSL, GMAC would be cheaper, but earlier releases could not verify it.
 */
final class MacIntegrityTag implements PartIntegrityTag {
  static final int KEY_BYTES = 32;

  private static final int SALT_BYTES = 16;
  private static final int FINGERPRINT_BYTES = 8;
  private static final String HMAC = "HmacSHA256";

  private final GcmTagCalculator tag;
  private final SecretKeySpec key;
  private final SecureRandom random = new SecureRandom();

  /**
   * @param key the secret key, {@link #KEY_BYTES} long
   */
  MacIntegrityTag(byte[] key, GcmTagCalculator tag) {
    if (key.length != KEY_BYTES) {
      throw new IllegalArgumentException(
          "a key for memcached has %d bytes, not %d".formatted(KEY_BYTES, key.length));
    }
    this.tag = tag;
    this.key = new SecretKeySpec(key, HMAC);
  }

  /** Returns 16 hex digits that identify the key without revealing it. */
  String fingerprint() {
    ByteBuffer purpose = StandardCharsets.US_ASCII.encode("fingerprint");
    return HexFormat.of().formatHex(derived(purpose, new byte[0]), 0, FINGERPRINT_BYTES);
  }

  @Override
  public int bytes() {
    return SALT_BYTES + GcmTagCalculator.BYTES;
  }

  @Override
  public byte[] compute(ByteBuffer identity, List<ByteBuffer> content) {
    byte[] salt = new byte[SALT_BYTES];
    random.nextBytes(salt);
    return salted(salt, identity, content);
  }

  @Override
  public boolean verify(byte[] seal, ByteBuffer identity, List<ByteBuffer> content) {
    return MessageDigest.isEqual(seal, salted(Arrays.copyOf(seal, SALT_BYTES), identity, content));
  }

  private byte[] salted(byte[] salt, ByteBuffer identity, List<ByteBuffer> content) {
    return ByteBuffer.allocate(bytes())
        .put(salt)
        .put(tag.of(derived(identity, salt), content))
        .array();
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
