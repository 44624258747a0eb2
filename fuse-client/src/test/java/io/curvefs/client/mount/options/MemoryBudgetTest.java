package io.curvefs.client.mount.options;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class MemoryBudgetTest {
  private static final long MIB = 1 << 20;
  private static final long GIB = 1 << 30;

  private static MemoryBudget budget(String options, long hostBytes) {
    return MemoryBudget.of(MountOptions.parse(options, true, Path.of("/root")), hostBytes, false);
  }

  @Test
  void the_default_follows_the_host_and_has_a_floor() {
    assertThat(budget("", 1024 * GIB).totalBytes()).isBetween(112 * GIB, 128 * GIB);
    assertThat(budget("", 1024 * GIB).streamBytes()).isGreaterThan(32 * GIB);
    assertThat(budget("", GIB).totalBytes()).isEqualTo(224 * MIB);
  }

  @Test
  void explicit_options_are_upper_limits() {
    assertThat(budget("memory_budget=128M", 1024 * GIB).totalBytes())
        .isLessThanOrEqualTo(128 * MIB);
    MemoryBudget given = budget("memory_cache=96M,write_buffer=96M,read_ahead=8M", 1024 * GIB);
    assertThat(given.totalBytes()).isEqualTo(224 * MIB);
    assertThat(given.cacheBytes() + given.readAheadBytes()).isEqualTo(96 * MIB);
    assertThat(given.streamBytes()).isEqualTo(8 * MIB);
  }
}
