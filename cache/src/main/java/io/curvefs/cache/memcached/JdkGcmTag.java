package io.curvefs.cache.memcached;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.List;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/** Computes GCM tags with the JDK's cipher, which is always available. */
public final class JdkGcmTag implements GcmTagCalculator {
  private static final GCMParameterSpec NONCE =
      new GCMParameterSpec(BYTES * 8, new byte[NONCE_BYTES]);

  /** Bytes per cipher call. Small, so that the call is frequent and JIT-compiled early. */
  private static final int STEP_BYTES = 4 << 10;

  @Override
  public byte[] of(byte[] key, List<ByteBuffer> content) {
    byte[] plain = new byte[STEP_BYTES];
    byte[] unused = new byte[STEP_BYTES + 2 * BYTES];
    try {
      // A new instance each time, because a reused one rejects its previous key and nonce.
      Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
      cipher.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "AES"), NONCE);
      for (ByteBuffer piece : content) {
        for (int at = piece.position(); at < piece.limit(); at += STEP_BYTES) {
          int count = Math.min(STEP_BYTES, piece.limit() - at);
          piece.get(at, plain, 0, count);
          cipher.update(plain, 0, count, unused);
        }
      }
      int end = cipher.doFinal(unused, 0);
      return Arrays.copyOfRange(unused, end - BYTES, end);
    } catch (GeneralSecurityException e) {
      throw new AssertionError("every Java has AES-GCM", e);
    }
  }
}
