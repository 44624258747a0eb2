package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MetadataCachePolicyTest {
  /**
   * Times are in seconds. The options are followed by the mode, the timeouts for unleased names of
   * regular files and of other inodes, when opens are cached, and when metadata is prefetched.
   */
  @ParameterizedTest
  @CsvSource(
      textBlock =
          """
          # leases attr  entry  open  mode            file  other  opens   prefetch
          true,      1,     0,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,      1,     1,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,      1,    10,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,     10,     0,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,     10,     1,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,     10,    10,    0, CACHED_PATHS,      0,    10, leased, leased
          true,      1,     0,    5, CACHED_OPENS,      0,     0, always, leased
          true,      1,     1,    5, CACHED_OPENS,      1,     1, always, leased
          true,      1,    10,    5, CACHED_OPENS,      5,    10, always, leased
          true,     10,     0,    5, CACHED_OPENS,      0,     0, always, leased
          true,     10,     1,    5, CACHED_OPENS,      1,     1, always, leased
          true,     10,    10,    5, CACHED_OPENS,      5,    10, always, leased
          true,      1,     0,   10, CACHED_OPENS,      0,     0, always, leased
          true,      1,     1,   10, CACHED_OPENS,      1,     1, always, leased
          true,      1,    10,   10, CACHED_OPENS,     10,    10, always, leased
          true,     10,     0,   10, CACHED_OPENS,      0,     0, always, leased
          true,     10,     1,   10, CACHED_OPENS,      1,     1, always, leased
          true,     10,    10,   10, STATIC_DATASET,   10,    10, always, always
          false,     1,     0,    0, CACHED_PATHS,      0,     0, never,  never
          false,     1,     1,    0, CACHED_PATHS,      0,     1, never,  never
          false,     1,    10,    0, CACHED_PATHS,      0,    10, never,  never
          false,    10,     0,    0, CACHED_PATHS,      0,     0, never,  never
          false,    10,     1,    0, CACHED_PATHS,      0,     1, never,  never
          false,    10,    10,    0, CACHED_PATHS,      0,    10, never,  never
          false,     1,     0,    5, CACHED_OPENS,      0,     0, always, never
          false,     1,     1,    5, CACHED_OPENS,      1,     1, always, never
          false,     1,    10,    5, CACHED_OPENS,      5,    10, always, never
          false,    10,     0,    5, CACHED_OPENS,      0,     0, always, never
          false,    10,     1,    5, CACHED_OPENS,      1,     1, always, never
          false,    10,    10,    5, CACHED_OPENS,      5,    10, always, never
          false,     1,     0,   10, CACHED_OPENS,      0,     0, always, never
          false,     1,     1,   10, CACHED_OPENS,      1,     1, always, never
          false,     1,    10,   10, CACHED_OPENS,     10,    10, always, never
          false,    10,     0,   10, CACHED_OPENS,      0,     0, always, never
          false,    10,     1,   10, CACHED_OPENS,      1,     1, always, never
          false,    10,    10,   10, STATIC_DATASET,   10,    10, always, always
          # Just below the limit for long timeouts, no attribute timeout, and immutable
          true,   9.99,    10,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,     10,  9.99,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,     10,    10, 9.99, CACHED_OPENS,   9.99,    10, always, leased
          true,      0,    10,    0, CURRENT_NAMES,     0,     0, leased, leased
          true,   3600,  3600, 3600, STATIC_DATASET, 3600,  3600, always, always
          """)
  void options_resolve_to_a_mode(
      boolean leases,
      double attributeTimeout,
      double entryTimeout,
      double openCache,
      MetadataCachePolicy.Mode mode,
      double fileNameTimeout,
      double otherNameTimeout,
      String opens,
      String prefetch) {
    MetadataCachePolicy policy =
        new MetadataCachePolicy(
            new MetaOptions(
                seconds(attributeTimeout),
                seconds(entryTimeout),
                Duration.ZERO,
                seconds(openCache),
                Duration.ofMinutes(1),
                MetaOptions.KNOWN_FILES,
                leases,
                null));

    assertThat(policy.mode()).isEqualTo(mode);
    assertThat(policy.unleasedNameTimeout(true)).isEqualTo(seconds(fileNameTimeout));
    assertThat(policy.unleasedNameTimeout(false)).isEqualTo(seconds(otherNameTimeout));
    assertThat(policy.areNamesCurrent()).isEqualTo(fileNameTimeout == 0 && otherNameTimeout == 0);
    assertThat(policy.cachesOpens()).isEqualTo(!opens.equals("never"));
    assertThat(policy.cachesUnleasedOpens()).isEqualTo(opens.equals("always"));
    assertThat(policy.prefetches()).isEqualTo(!prefetch.equals("never"));
    assertThat(policy.prefetchesUnleased()).isEqualTo(prefetch.equals("always"));
  }

  private static Duration seconds(double seconds) {
    return Duration.ofMillis(Math.round(seconds * 1000));
  }
}
