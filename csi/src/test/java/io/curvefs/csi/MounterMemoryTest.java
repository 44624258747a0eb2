package io.curvefs.csi;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MounterMemoryTest {
  private final MounterMemory memory = new MounterMemory((6144L + 256) << 20);

  @Test
  void the_limit_halves_at_powers_of_two_down_to_the_minimum() {
    assertThat(
            IntStream.of(1, 2, 3, 4, 5, 8, 9, 99)
                .mapToLong(mounts -> memory.bytesPerMount(mounts) >> 20))
        .containsExactly(6144L, 3072L, 1536L, 1536L, 768L, 768L, 512L, 512L);
  }

  @Test
  void mounts_that_do_not_fit_cause_a_warning() {
    assertThat(memory.warning(12)).isEmpty();
    assertThat(memory.warning(13)).contains("raise the mounter's memory request");
  }
}
