package io.curvefs.client.mount.options;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class MemoryBudgetTest {
  private static final long MIB = 1 << 20;
  private static final long GIB = 1 << 30;

  private static MemoryBudget budget(String options, long hostBytes) {
    return MemoryBudget.of(
        MountOptions.parse(options, true, Path.of("/root")), 384 * MIB, hostBytes, false);
  }

  @Test
  void the_default_follows_the_host_and_has_a_floor() {
    assertThat(budget("", 1024 * GIB).totalBytes()).isBetween(112 * GIB, 128 * GIB);
    assertThat(budget("", 1024 * GIB).streamBytes()).isGreaterThan(32 * GIB);
    assertThat(budget("", GIB).totalBytes()).isEqualTo(224 * MIB);
  }

  @Test
  void the_default_fits_beside_the_heap_in_the_memory_limit_or_the_cgroup() {
    for (long limit = 512 * MIB; limit < 64 * GIB; limit += limit / 7) {
      long heap = limit * 3 / 8;
      MountOptions limited = MountOptions.parse("memory_limit=" + limit, true, Path.of("/root"));
      MountOptions plain = MountOptions.parse("", true, Path.of("/root"));
      for (boolean onVolumes : new boolean[] {false, true}) {
        assertThat(MemoryBudget.of(limited, heap, 1024 * GIB, onVolumes).totalBytes())
            .isBetween(96 * MIB, limit - heap - 192 * MIB);
        assertThat(MemoryBudget.of(plain, heap, limit, onVolumes).totalBytes())
            .isBetween(96 * MIB, limit - heap - 192 * MIB);
      }
    }
    assertThat(budget("memory_limit=32G", 64 * GIB)).isEqualTo(budget("", 64 * GIB));
  }

  @Test
  void an_explicit_budget_above_the_memory_limit_is_kept_with_a_warning() {
    String both = "memory_limit=1G,memory_budget=4G";
    assertThat(budget(both, 64 * GIB)).isEqualTo(budget("memory_budget=4G", 64 * GIB));
    assertThat(
            OptionWarnings.of(
                MountOptions.parse(both, true, Path.of("/root")), 384 * MIB, 64 * GIB))
        .singleElement()
        .asString()
        .contains("exceed memory_limit, 1.0 GiB");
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
