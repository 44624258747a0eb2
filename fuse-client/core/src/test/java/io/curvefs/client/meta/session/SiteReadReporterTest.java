package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.SiteReads;
import org.junit.jupiter.api.Test;

class SiteReadReporterTest {
  private static SiteReads reads(long bytes) {
    return SiteReads.newBuilder()
        .setPrimaryBytes(bytes)
        .setReplicaBytes(2 * bytes)
        .setCacheBytes(3 * bytes)
        .build();
  }

  @Test
  void each_byte_is_reported_once_even_if_a_heartbeat_fails() {
    SiteReadReporter reporter = new SiteReadReporter();
    reporter.follow(() -> reads(5));
    assertThat(reporter.take()).isEqualTo(reads(5));
    reporter.follow(() -> reads(7));
    reporter.putBack(reporter.take());
    reporter.follow(() -> reads(10));
    assertThat(reporter.take()).isEqualTo(reads(5));
    assertThat(reporter.take()).isEqualTo(reads(0));
  }
}
