package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.memcached.GcmCipher;
import io.curvefs.cache.memcached.JdkGcmCipher;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Mounts with and without OpenSSL must accept each other's values. */
class OpenSslGcmCipherTest {
  @Test
  @Tag("packages")
  void openssl_and_the_fallback_compute_standard_gcm() throws GeneralSecurityException {
    GcmCipher openssl = OpenSslGcmCipher.load("libcrypto.so.3");
    assertThat(openssl).isInstanceOf(OpenSslGcmCipher.class);
    Random random = new Random(41);
    for (int round = 0; round < 20; round++) {
      byte[] key = new byte[32];
      random.nextBytes(key);
      byte[] content = new byte[1 + random.nextInt(round % 2 == 0 ? 40 : 100_000)];
      random.nextBytes(content);
      Cipher reference = Cipher.getInstance("AES/GCM/NoPadding");
      reference.init(
          Cipher.ENCRYPT_MODE,
          new SecretKeySpec(key, "AES"),
          new GCMParameterSpec(128, new byte[12]));
      byte[] sealed = reference.doFinal(content);
      byte[] ciphertext = Arrays.copyOf(sealed, content.length);
      byte[] tag = Arrays.copyOfRange(sealed, content.length, sealed.length);
      boolean direct = round % 5 != 0;

      for (GcmCipher cipher : List.of(openssl, new JdkGcmCipher())) {
        List<ByteBuffer> plaintext =
            split(content, direct, random).stream().map(ByteBuffer::asReadOnlyBuffer).toList();
        ByteBuffer out = ByteBuffer.allocate(content.length);
        assertThat(cipher.encrypt(key, plaintext, out)).as("round %d", round).isEqualTo(tag);
        assertThat(out.flip()).isEqualTo(ByteBuffer.wrap(ciphertext));
        assertThat(join(plaintext)).isEqualTo(ByteBuffer.wrap(content));

        List<ByteBuffer> received = split(ciphertext, direct, random);
        assertThat(cipher.decrypt(key, received, tag)).as("round %d", round).isTrue();
        assertThat(join(received)).isEqualTo(ByteBuffer.wrap(content));
        assertThat(cipher.decrypt(key, split(flipped(ciphertext, random), direct, random), tag))
            .isFalse();
        assertThat(cipher.decrypt(key, split(ciphertext, direct, random), flipped(tag, random)))
            .isFalse();
      }
    }
  }

  /** Returns copies of random lengths, none of which begins at position 0. */
  private static List<ByteBuffer> split(byte[] bytes, boolean direct, Random random) {
    List<ByteBuffer> pieces = new ArrayList<>();
    for (int at = 0; at < bytes.length; ) {
      int count = 1 + random.nextInt(bytes.length - at);
      ByteBuffer piece =
          direct ? ByteBuffer.allocateDirect(3 + count) : ByteBuffer.allocate(3 + count);
      pieces.add(piece.position(3).put(3, bytes, at, count));
      at += count;
    }
    return pieces;
  }

  private static ByteBuffer join(List<ByteBuffer> pieces) {
    ByteBuffer all = ByteBuffer.allocate(pieces.stream().mapToInt(ByteBuffer::remaining).sum());
    pieces.forEach(piece -> all.put(piece.duplicate()));
    return all.flip();
  }

  private static byte[] flipped(byte[] bytes, Random random) {
    byte[] copy = bytes.clone();
    copy[random.nextInt(copy.length)] ^= 1;
    return copy;
  }

  @Test
  void a_host_without_the_library_uses_the_jdk() {
    assertThat(OpenSslGcmCipher.load("libcrypto-missing.so.3")).isInstanceOf(JdkGcmCipher.class);
  }
}
