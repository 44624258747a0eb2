package io.curvefs.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

class BenchDataGeneratorTest {
  private static final int PIECE_BYTES = 64 << 10;

  private final BenchDataGenerator content = new BenchDataGenerator(1, PIECE_BYTES);

  private byte[] bytes(long file, long offset, int length) {
    byte[] bytes = new byte[length];
    content.piece(file, offset, length).get(bytes);
    return bytes;
  }

  /** A write may end early, and go on there. */
  @Test
  void a_file_has_the_same_bytes_however_it_is_cut() {
    byte[] whole = bytes(7, PIECE_BYTES, PIECE_BYTES);
    for (int cut = 4096; cut < PIECE_BYTES; cut += 4096) {
      byte[] rest = bytes(7, PIECE_BYTES + cut, PIECE_BYTES - cut);
      assertThat(ByteBuffer.wrap(rest))
          .as("from " + cut)
          .isEqualTo(ByteBuffer.wrap(whole, cut, rest.length));
    }
  }

  @Test
  void no_4_kib_are_like_others_of_any_file() {
    Set<ByteBuffer> blocks = new HashSet<>();
    for (int file = 0; file < 3; file++) {
      for (int at = 0; at < 4 * PIECE_BYTES; at += 4096) {
        assertThat(blocks.add(ByteBuffer.wrap(bytes(file, at, 4096)))).isTrue();
      }
    }
  }
}
