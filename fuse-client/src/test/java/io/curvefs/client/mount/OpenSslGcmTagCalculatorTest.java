package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.memcached.GcmTagCalculator;
import io.curvefs.cache.memcached.JdkGcmTag;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Mounts with and without OpenSSL must accept each other's values. */
class OpenSslGcmTagCalculatorTest {
  @Test
  @Tag("packages")
  void openssl_computes_the_same_tags_as_the_jdk() {
    GcmTagCalculator openssl = OpenSslGcmTagCalculator.load("libcrypto.so.3");
    assertThat(openssl).isInstanceOf(OpenSslGcmTagCalculator.class);
    Random random = new Random(41);
    for (int round = 0; round < 40; round++) {
      byte[] key = new byte[32];
      random.nextBytes(key);
      List<ByteBuffer> content = new ArrayList<>();
      for (int piece = 0; piece < round % 4; piece++) {
        byte[] bytes = new byte[1 + random.nextInt(150_000)];
        random.nextBytes(bytes);
        ByteBuffer buffer =
            round % 5 == 0
                ? ByteBuffer.wrap(bytes)
                : ByteBuffer.allocateDirect(bytes.length).put(bytes);
        content.add(buffer.position(random.nextInt(bytes.length)).asReadOnlyBuffer());
      }
      assertThat(openssl.of(key, content))
          .as("round %d", round)
          .isEqualTo(new JdkGcmTag().of(key, content));
    }
  }

  @Test
  void a_host_without_the_library_uses_the_jdk() {
    assertThat(OpenSslGcmTagCalculator.load("libcrypto-missing.so.3"))
        .isInstanceOf(JdkGcmTag.class);
  }
}
