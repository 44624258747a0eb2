package io.curvefs.metaserver.backup;

import static io.curvefs.metaserver.backup.ParallelGzipStream.BLOCK_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.runtime.time.Scheduler;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.Random;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Timeout(60)
class ParallelGzipStreamTest {
  private final ByteArrayOutputStream compressed = new ByteArrayOutputStream();

  private static byte[] randomBytes(int count, int distinctValues) {
    Random random = new Random(1);
    byte[] bytes = new byte[count];
    for (int i = 0; i < count; i++) {
      bytes[i] = (byte) random.nextInt(distinctValues);
    }
    return bytes;
  }

  @ParameterizedTest
  @CsvSource({"0, 0, 1", "0, 1, 1", "1, 0, 256", "1, 1, 1", "3, -1, 4", "3, 5, 256"})
  void the_output_is_ordinary_gzip(int blocks, int extraBytes, int distinctValues)
      throws IOException {
    byte[] plain = randomBytes(blocks * BLOCK_BYTES + extraBytes, distinctValues);
    try (ParallelGzipStream gzip = new ParallelGzipStream(Scheduler.SYSTEM, compressed)) {
      for (int at = 0; at < plain.length; at += 300_000) {
        gzip.write(plain, at, Math.min(300_000, plain.length - at));
      }
      gzip.finish();
    }

    try (InputStream in = new GZIPInputStream(new ByteArrayInputStream(compressed.toByteArray()))) {
      assertThat(Arrays.mismatch(in.readAllBytes(), plain)).isEqualTo(-1);
    }
  }

  @Test
  void half_of_the_cores_compress_one_block_each() {
    byte[] incompressible = randomBytes(BLOCK_BYTES, 256);
    try (Simulation simulation = new Simulation(1)) {
      simulation.run(
          () -> {
            int threads = simulation.driver().cores() / 2;
            assertThat(threads).isGreaterThan(1);
            try (ParallelGzipStream gzip =
                new ParallelGzipStream(simulation.driver(), compressed)) {
              for (int filled = 1; filled <= threads + 3; filled++) {
                gzip.write(incompressible);
                // The last block is still being filled.
                assertThat(compressed.size() / BLOCK_BYTES)
                    .isEqualTo(Math.max(0, filled - 1 - threads));
              }
            }
          });
    }
  }
}
