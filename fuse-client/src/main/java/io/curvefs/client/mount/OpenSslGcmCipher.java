package io.curvefs.client.mount;

import io.curvefs.cache.memcached.GcmCipher;
import io.curvefs.cache.memcached.JdkGcmCipher;
import io.curvefs.runtime.libc.LibCrypto;
import java.nio.ByteBuffer;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * AES-GCM with the host's OpenSSL, which works on pages in place and is faster than the cipher of
 * JDK 17. The results are the same.
 */
final class OpenSslGcmCipher implements GcmCipher {
  private static final Logger log = LoggerFactory.getLogger(OpenSslGcmCipher.class);
  private static final GcmCipher JDK = new JdkGcmCipher();

  /** Loaded on first use, so that mounts without memcached do not pay for it. */
  private static final class Loaded {
    static final GcmCipher FASTEST = load("libcrypto.so.3");
  }

  private final LibCrypto crypto;

  private OpenSslGcmCipher(LibCrypto crypto) {
    this.crypto = crypto;
  }

  /** OpenSSL if the host has it, else the JDK. */
  static GcmCipher fastest() {
    return new GcmCipher() {
      @Override
      public byte[] encrypt(byte[] key, List<ByteBuffer> plaintext, ByteBuffer out) {
        return Loaded.FASTEST.encrypt(key, plaintext, out);
      }

      @Override
      public boolean decrypt(byte[] key, List<ByteBuffer> ciphertext, byte[] tag) {
        return Loaded.FASTEST.decrypt(key, ciphertext, tag);
      }
    };
  }

  /** The JDK's implementation if the library is missing or has different results. */
  static GcmCipher load(String library) {
    try {
      GcmCipher loaded = new OpenSslGcmCipher(LibCrypto.load(library));
      if (!canDecrypt(loaded, JDK) || !canDecrypt(JDK, loaded)) {
        throw new IllegalStateException("its self-test failed");
      }
      return loaded;
    } catch (LinkageError | RuntimeException e) {
      log.info(
          "cannot use {}; encrypting memcached values with the slower JDK cipher: {}",
          library,
          e.toString());
      return JDK;
    }
  }

  private static boolean canDecrypt(GcmCipher reader, GcmCipher writer) {
    byte[] key = new byte[32];
    ByteBuffer sample = ByteBuffer.allocateDirect(100).put(50, (byte) 1).position(7);
    ByteBuffer value = ByteBuffer.allocateDirect(100).position(7);
    byte[] tag = writer.encrypt(key, List.of(sample), value);
    return reader.decrypt(key, List.of(value.position(7)), tag) && value.equals(sample);
  }

  @Override
  public byte[] encrypt(byte[] key, List<ByteBuffer> plaintext, ByteBuffer out) {
    return areDirect(plaintext)
        ? crypto.gcmEncrypt(key, plaintext, out)
        : JDK.encrypt(key, plaintext, out);
  }

  @Override
  public boolean decrypt(byte[] key, List<ByteBuffer> ciphertext, byte[] tag) {
    return areDirect(ciphertext)
        ? crypto.gcmDecrypt(key, ciphertext, tag)
        : JDK.decrypt(key, ciphertext, tag);
  }

  private static boolean areDirect(List<ByteBuffer> buffers) {
    return buffers.stream().allMatch(ByteBuffer::isDirect);
  }
}
