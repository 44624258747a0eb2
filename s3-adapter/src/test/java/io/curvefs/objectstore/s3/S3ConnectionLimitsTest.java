package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.management.UnixOperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class S3ConnectionLimitsTest {

  private static final Duration SECOND = Duration.ofSeconds(1);

  @Test
  void the_defaults_are_those_documented() {
    assertThat(S3ConnectionLimits.DEFAULTS)
        .isEqualTo(
            new S3ConnectionLimits(
                64, 64, Duration.ofSeconds(5), Duration.ofSeconds(20), Duration.ofSeconds(60)));
  }

  @Test
  void a_mount_has_thousands_of_connections_within_its_file_descriptor_limit() {
    assertThat(S3ConnectionLimits.forOpenFiles(524_288).concurrentPutsMax()).isEqualTo(4096);
    assertThat(S3ConnectionLimits.forOpenFiles(1024).concurrentReadsMax()).isEqualTo(256);
    UnixOperatingSystemMXBean system =
        (UnixOperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    assertThat(S3ConnectionLimits.forMount())
        .isEqualTo(S3ConnectionLimits.forOpenFiles(system.getMaxFileDescriptorCount()));
  }

  @Test
  void a_shorter_total_shortens_what_does_not_fit() {
    assertThat(S3ConnectionLimits.DEFAULTS.withTotalTimeout(SECOND))
        .isEqualTo(new S3ConnectionLimits(64, 64, SECOND, SECOND, SECOND));
  }

  @Test
  void limits_that_make_no_sense_are_refused() {
    assertThatThrownBy(() -> new S3ConnectionLimits(0, 1, SECOND, SECOND, SECOND))
        .hasMessageContaining("puts");
    assertThatThrownBy(() -> new S3ConnectionLimits(1, 10_001, SECOND, SECOND, SECOND))
        .hasMessageContaining("reads");
    assertThatThrownBy(() -> new S3ConnectionLimits(1, 1, Duration.ZERO, SECOND, SECOND))
        .hasMessageContaining("connect");
    assertThatThrownBy(() -> new S3ConnectionLimits(1, 1, SECOND, SECOND.plusMillis(1), SECOND))
        .hasMessageContaining("stall");
  }
}
