package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class WatchedReplicaTest {
  @Test
  void a_weekly_check_reads_more_slowly_on_a_small_host() {
    assertThat(WatchedReplica.weeklyRate(2)).isEqualTo(2 << 20);
    assertThat(WatchedReplica.weeklyRate(8)).isEqualTo(8 << 20);
    assertThat(WatchedReplica.weeklyRate(128)).isEqualTo(8 << 20);
  }
}
