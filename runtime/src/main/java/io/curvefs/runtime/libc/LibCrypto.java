package io.curvefs.runtime.libc;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import jnr.ffi.LibraryLoader;
import jnr.ffi.LibraryOption;
import jnr.ffi.annotations.In;
import jnr.ffi.annotations.Out;
import jnr.ffi.types.intptr_t;
import jnr.ffi.types.u_int64_t;

/** AES-GCM of OpenSSL's libcrypto. Thread-safe. */
public final class LibCrypto {
  private static final int TAG_BYTES = 16;
  private static final int KEY_BYTES = 32;
  private static final int NONCE_BYTES = 12;
  private static final long OPENSSL_INIT_NO_ATEXIT = 0x80000;
  private static final int EVP_CTRL_GCM_GET_TAG = 0x10;

  /** Small enough for the discarded ciphertext to fit in the first-level cache. */
  private static final int STEP_BYTES = 16 << 10;

  /** See EVP_EncryptInit(3ssl). Functions that return an int return 1 on success. */
  public interface Functions {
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

  private final Functions crypto;

  /** Receive the ciphertext, which is discarded; one for each concurrent call. */
  private final Queue<ByteBuffer> scratch = new ConcurrentLinkedQueue<>();

  private LibCrypto(Functions crypto) {
    this.crypto = crypto;
  }

  /**
   * @throws LinkageError if the library is missing
   */
  public static LibCrypto load(String library) {
    Functions crypto =
        LibraryLoader.create(Functions.class)
            .option(LibraryOption.IgnoreError, true)
            .failImmediately()
            .load(library);
    // Other threads may still use the library while the process exits.
    check(crypto.OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, 0) == 1);
    return new LibCrypto(crypto);
  }

  /**
   * The AES-256-GCM tag of the content, with a nonce of zeros and no associated data.
   *
   * @param content direct buffers, whose positions do not change
   */
  public byte[] gcmTag(byte[] key, List<ByteBuffer> content) {
    if (key.length != KEY_BYTES) {
      throw new IllegalArgumentException("an AES-256 key has 32 bytes, not " + key.length);
    }
    ByteBuffer pooled = scratch.poll();
    ByteBuffer out = pooled != null ? pooled : ByteBuffer.allocateDirect(STEP_BYTES + TAG_BYTES);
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
      byte[] tag = new byte[TAG_BYTES];
      check(crypto.EVP_EncryptFinal_ex(context, out, written) == 1);
      check(crypto.EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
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
