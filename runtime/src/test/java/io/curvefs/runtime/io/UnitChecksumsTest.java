package io.curvefs.runtime.io;

import static io.curvefs.runtime.io.UnitChecksums.UNIT_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class UnitChecksumsTest {
  @Test
  void the_checksums_equal_those_of_the_jdk_however_the_data_is_split() {
    Random random = new Random(1);
    for (int length :
        new int[] {
          0, 1, UNIT_BYTES - 1, UNIT_BYTES, UNIT_BYTES + 1, 112_000, (4 << 20) - 1, 4 << 20
        }) {
      ByteBuffer data = ByteBuffer.allocate(length);
      random.nextBytes(data.array());
      UnitChecksums checksums = new UnitChecksums();
      for (int at = 0; at < length; ) {
        int end = Math.min(length, at + random.nextInt(3 * UNIT_BYTES));
        ByteBuffer part = data.duplicate().position(at).limit(end);
        checksums.update(part);
        assertThat(part.position()).isEqualTo(at);
        at = end;
      }

      assertThat(checksums.whole()).as("%d bytes", length).isEqualTo(Checksums.crc32c(data));
      assertThat(checksums.units())
          .isEqualTo(
              IntStream.iterate(0, at -> at < length, at -> at + UNIT_BYTES)
                  .map(at -> Checksums.crc32c(data.slice(at, Math.min(UNIT_BYTES, length - at))))
                  .toArray());
    }
  }
}
