package io.curvefs.client.mount;

import io.curvefs.cache.memcached.GcmTagCalculator;
import io.curvefs.cache.memcached.JdkGcmTag;
import io.curvefs.runtime.libc.LibCrypto;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Computes GCM tags with the host's OpenSSL, which reads pages in place and is faster than the
 * cipher of JDK 17. The tags are the same.
 */
final class OpenSslGcmTagCalculator implements GcmTagCalculator {
  private static final Logger log = LoggerFactory.getLogger(OpenSslGcmTagCalculator.class);
  private static final GcmTagCalculator JDK = new JdkGcmTag();

  /** Loaded on first use, so that mounts without memcached do not pay for it. */
  private static final class Loaded {
    static final GcmTagCalculator FASTEST = load("libcrypto.so.3");
  }

  private final LibCrypto crypto;

  private OpenSslGcmTagCalculator(LibCrypto crypto) {
    this.crypto = crypto;
  }

  /** OpenSSL if the host has it, else the JDK. */
  static GcmTagCalculator fastest() {
    return (key, content) -> Loaded.FASTEST.of(key, content);
  }

  /** The JDK's implementation if the library is missing or computes a different tag. */
  static GcmTagCalculator load(String library) {
    try {
      GcmTagCalculator loaded = new OpenSslGcmTagCalculator(LibCrypto.load(library));
      byte[] key = new byte[32];
      List<ByteBuffer> sample =
          List.of(ByteBuffer.allocateDirect(100).put(50, (byte) 1).position(7));
      if (!Arrays.equals(loaded.of(key, sample), JDK.of(key, sample))) {
        throw new IllegalStateException("its self-test failed");
      }
      return loaded;
    } catch (LinkageError | RuntimeException e) {
      log.info(
          "cannot use {}; signing memcached values with the slower JDK cipher: {}",
          library,
          e.toString());
      return JDK;
    }
  }

  @Override
  public byte[] of(byte[] key, List<ByteBuffer> content) {
    return content.stream().allMatch(ByteBuffer::isDirect)
        ? crypto.gcmTag(key, content)
        : JDK.of(key, content);
  }
}
