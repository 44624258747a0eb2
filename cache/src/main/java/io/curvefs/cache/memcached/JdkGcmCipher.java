package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * AES-GCM with the JDK's ciphers, which are always available.
 *
 * <p>The JDK's GCM decryption collects the whole ciphertext on the heap and processes it in one
 * call, which is not compiled to CPU intrinsics until gigabytes have passed. This class therefore
 * decrypts with GCM's counter mode, and computes the tag by encrypting the result again.
 */
public final class JdkGcmCipher implements GcmCipher {
  private static final int BLOCK_BYTES = 16;

  private static final GCMParameterSpec NONCE =
      new GCMParameterSpec(TAG_BYTES * 8, new byte[NONCE_BYTES]);

  /** The nonce and a counter of 2, because GCM uses 1 for the tag (NIST SP 800-38D, 7.1). */
  private static final IvParameterSpec FIRST_COUNTER =
      new IvParameterSpec(ByteBuffer.allocate(BLOCK_BYTES).putInt(NONCE_BYTES, 2).array());

  /** Bytes per cipher call. Small, so that the call is frequent and JIT-compiled early. */
  private static final int STEP_BYTES = 4 << 10;

  @Override
  public byte[] encrypt(byte[] key, List<ByteBuffer> plaintext, ByteBuffer out) {
    byte[] plain = new byte[STEP_BYTES];
    byte[] encrypted = new byte[STEP_BYTES + BLOCK_BYTES];
    try {
      Cipher gcm = encryptor(key);
      for (ByteBuffer piece : plaintext) {
        for (int at = piece.position(); at < piece.limit(); at += STEP_BYTES) {
          int count = Math.min(STEP_BYTES, piece.limit() - at);
          piece.get(at, plain, 0, count);
          out.put(encrypted, 0, gcm.update(plain, 0, count, encrypted));
        }
      }
      byte[] rest = gcm.doFinal();
      out.put(rest, 0, rest.length - TAG_BYTES);
      return tagOf(rest);
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every Java has AES-GCM", e);
    }
  }

  @Override
  public boolean decrypt(byte[] key, List<ByteBuffer> ciphertext, byte[] tag) {
    byte[] plain = new byte[STEP_BYTES];
    byte[] encrypted = new byte[STEP_BYTES + BLOCK_BYTES];
    try {
      Cipher gcm = encryptor(key);
      Cipher counterMode = Cipher.getInstance("AES/CTR/NoPadding");
      counterMode.init(Cipher.DECRYPT_MODE, new SecretKeySpec(key, "AES"), FIRST_COUNTER);
      for (ByteBuffer piece : ciphertext) {
        for (int at = piece.position(); at < piece.limit(); at += STEP_BYTES) {
          int count = Math.min(STEP_BYTES, piece.limit() - at);
          piece.get(at, encrypted, 0, count);
          if (counterMode.update(encrypted, 0, count, plain) != count) {
            throw new IllegalStateException(counterMode.getProvider() + " buffers AES-CTR");
          }
          piece.put(at, plain, 0, count);
          gcm.update(plain, 0, count, encrypted);
        }
      }
      return MessageDigest.isEqual(tagOf(gcm.doFinal()), tag);
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every Java has AES-GCM and AES-CTR", e);
    }
  }

  /** A new instance each time, because a reused one rejects its previous key and nonce. */
  private static Cipher encryptor(byte[] key) throws GeneralSecurityException {
    Cipher gcm = Cipher.getInstance("AES/GCM/NoPadding");
    gcm.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "AES"), NONCE);
    return gcm;
  }

  private static byte[] tagOf(byte[] finalOutput) {
    return Arrays.copyOfRange(finalOutput, finalOutput.length - TAG_BYTES, finalOutput.length);
  }
}
