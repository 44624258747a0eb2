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
  private static final int EVP_CTRL_GCM_SET_TAG = 0x11;

  /** Small enough for the ciphertext to stay in the first-level cache until it is copied. */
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

    int EVP_DecryptInit(
        @intptr_t long context, @intptr_t long cipher, @In byte[] key, @In byte[] nonce);

    int EVP_DecryptUpdate(
        @intptr_t long context,
        @Out ByteBuffer out,
        @Out int[] outBytes,
        @In ByteBuffer in,
        int inBytes);

    int EVP_DecryptFinal_ex(@intptr_t long context, @Out byte[] out, @Out int[] outBytes);

    int EVP_CIPHER_CTX_ctrl(@intptr_t long context, int command, int bytes, @In @Out byte[] data);
  }

  private final Functions crypto;

  /** Receive the ciphertext on its way to the heap; one for each concurrent call. */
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
   * Encrypts with AES-256-GCM, a nonce of zeros and no associated data.
   *
   * @param plaintext direct buffers, which do not change
   * @param out any buffer, to which the ciphertext is appended
   * @return the tag
   */
  public byte[] gcmEncrypt(byte[] key, List<ByteBuffer> plaintext, ByteBuffer out) {
    requireLength(key, KEY_BYTES);
    ByteBuffer pooled = scratch.poll();
    ByteBuffer step = pooled != null ? pooled : ByteBuffer.allocateDirect(STEP_BYTES + TAG_BYTES);
    long context = crypto.EVP_CIPHER_CTX_new();
    try {
      check(context != 0);
      check(
          crypto.EVP_EncryptInit(context, crypto.EVP_aes_256_gcm(), key, new byte[NONCE_BYTES])
              == 1);
      int[] written = new int[1];
      for (ByteBuffer piece : plaintext) {
        for (int at = piece.position(); at < piece.limit(); at += STEP_BYTES) {
          int count = Math.min(STEP_BYTES, piece.limit() - at);
          check(
              crypto.EVP_EncryptUpdate(context, step, written, piece.slice(at, count), count) == 1
                  && written[0] == count);
          out.put(step.slice(0, count));
        }
      }
      byte[] tag = new byte[TAG_BYTES];
      check(crypto.EVP_EncryptFinal_ex(context, step, written) == 1);
      check(crypto.EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
      return tag;
    } finally {
      crypto.EVP_CIPHER_CTX_free(context);
      scratch.add(step);
    }
  }

  /**
   * Reverses {@link #gcmEncrypt} in place.
   *
   * @param ciphertext writable direct buffers, whose positions do not change
   * @return whether the tag is right; if not, nobody may read the buffers
   */
  public boolean gcmDecrypt(byte[] key, List<ByteBuffer> ciphertext, byte[] tag) {
    requireLength(key, KEY_BYTES);
    requireLength(tag, TAG_BYTES);
    long context = crypto.EVP_CIPHER_CTX_new();
    try {
      check(context != 0);
      check(
          crypto.EVP_DecryptInit(context, crypto.EVP_aes_256_gcm(), key, new byte[NONCE_BYTES])
              == 1);
      int[] written = new int[1];
      for (ByteBuffer piece : ciphertext) {
        ByteBuffer bytes = piece.slice();
        check(
            crypto.EVP_DecryptUpdate(context, bytes, written, bytes, bytes.limit()) == 1
                && written[0] == bytes.limit());
      }
      check(crypto.EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1);
      return crypto.EVP_DecryptFinal_ex(context, new byte[TAG_BYTES], written) == 1;
    } finally {
      crypto.EVP_CIPHER_CTX_free(context);
    }
  }

  private static void requireLength(byte[] bytes, int length) {
    if (bytes.length != length) {
      throw new IllegalArgumentException("expected " + length + " bytes, not " + bytes.length);
    }
  }

  private static void check(boolean succeeded) {
    if (!succeeded) {
      throw new IllegalStateException("OpenSSL failed to run AES-GCM");
    }
  }
}
