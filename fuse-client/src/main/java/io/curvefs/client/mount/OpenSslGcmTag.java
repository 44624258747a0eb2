package io.curvefs.client.mount;

import io.curvefs.cache.memcached.GcmTag;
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
final class OpenSslGcmTag implements GcmTag {
  private static final Logger log = LoggerFactory.getLogger(OpenSslGcmTag.class);
  private static final GcmTag JDK = new JdkGcmTag();

  /** Loaded on first use, so that mounts without memcached do not pay for it. */
  private static final class Loaded {
    static final GcmTag FASTEST = load("libcrypto.so.3");
  }

  private final LibCrypto crypto;

  private OpenSslGcmTag(LibCrypto crypto) {
    this.crypto = crypto;
  }

  /** OpenSSL if the host has it, else the JDK. */
  static GcmTag fastest() {
    return (key, content) -> Loaded.FASTEST.of(key, content);
  }

  /** The JDK's implementation if the library is missing or computes a different tag. */
  static GcmTag load(String library) {
    try {
      GcmTag loaded = new OpenSslGcmTag(LibCrypto.load(library));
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
