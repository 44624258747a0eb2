package io.curvefs.client.mount;

import io.curvefs.cache.memcached.GcmTag;
import io.curvefs.cache.memcached.JdkGcmTag;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import jnr.ffi.LibraryLoader;
import jnr.ffi.LibraryOption;
import jnr.ffi.annotations.In;
import jnr.ffi.annotations.Out;
import jnr.ffi.types.intptr_t;
import jnr.ffi.types.u_int64_t;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Computes GCM tags with the host's OpenSSL, which reads pages in place and is faster than the
 * cipher of JDK 17. The tags are the same.
 */
final class OpenSslGcmTag implements GcmTag {
  private static final Logger log = LoggerFactory.getLogger(OpenSslGcmTag.class);
  private static final GcmTag JDK = new JdkGcmTag();
  private static final long OPENSSL_INIT_NO_ATEXIT = 0x80000;
  private static final int EVP_CTRL_GCM_GET_TAG = 0x10;
  private static final int STEP_BYTES = 64 << 10;

  /** See EVP_EncryptInit(3ssl). Functions that return an int return 1 on success. */
  public interface LibCrypto {
    int OPENSSL_init_crypto(@u_int64_t long options, @intptr_t long settings);

    @intptr_t
    long EVP_aes_256_gcm();

    @intptr_t
    long EVP_CIPHER_CTX_new();

    void EVP_CIPHER_CTX_free(@intptr_t long context);

    int EVP_EncryptInit(
        @intptr_t long context, @intptr_t long cipher, @In byte[] key, @In byte[] nonce);

    int EVP_EncryptUpdate(
        @intptr_t long context,
        @Out ByteBuffer out,
        @Out int[] outBytes,
        @In ByteBuffer in,
        int inBytes);

    int EVP_EncryptFinal_ex(@intptr_t long context, @Out ByteBuffer out, @Out int[] outBytes);

    int EVP_CIPHER_CTX_ctrl(@intptr_t long context, int command, int bytes, @Out byte[] out);
  }

  /** Loaded on first use, so that mounts without memcached do not pay for it. */
  private static final class Loaded {
    static final GcmTag FASTEST = load("libcrypto.so.3");
  }

  private final LibCrypto crypto;

  /** Receive the ciphertext, which is discarded; one for each concurrent call. */
  private final Queue<ByteBuffer> scratch = new ConcurrentLinkedQueue<>();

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
      LibCrypto crypto =
          LibraryLoader.create(LibCrypto.class)
              .option(LibraryOption.IgnoreError, true)
              .failImmediately()
              .load(library);
      // Other threads may still use the library while the process exits.
      check(crypto.OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, 0) == 1);
      GcmTag loaded = new OpenSslGcmTag(crypto);
      byte[] key = new byte[32];
      List<ByteBuffer> sample =
          List.of(ByteBuffer.allocateDirect(100).put(50, (byte) 1).position(7));
      check(Arrays.equals(loaded.of(key, sample), JDK.of(key, sample)));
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
    if (!content.stream().allMatch(ByteBuffer::isDirect)) {
      return JDK.of(key, content);
    }
    ByteBuffer pooled = scratch.poll();
    ByteBuffer out = pooled != null ? pooled : ByteBuffer.allocateDirect(STEP_BYTES + BYTES);
    long context = crypto.EVP_CIPHER_CTX_new();
    try {
      check(context != 0);
      check(
          crypto.EVP_EncryptInit(context, crypto.EVP_aes_256_gcm(), key, new byte[NONCE_BYTES])
              == 1);
      int[] written = new int[1];
      for (ByteBuffer piece : content) {
        for (int at = piece.position(); at < piece.limit(); at += STEP_BYTES) {
          int count = Math.min(STEP_BYTES, piece.limit() - at);
          check(
              crypto.EVP_EncryptUpdate(context, out, written, piece.slice(at, count), count) == 1);
        }
      }
      byte[] tag = new byte[BYTES];
      check(crypto.EVP_EncryptFinal_ex(context, out, written) == 1);
      check(crypto.EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, BYTES, tag) == 1);
      return tag;
    } finally {
      crypto.EVP_CIPHER_CTX_free(context);
      scratch.add(out);
    }
  }

  private static void check(boolean succeeded) {
    if (!succeeded) {
      throw new IllegalStateException("OpenSSL failed to compute an AES-GCM tag");
    }
  }
}
