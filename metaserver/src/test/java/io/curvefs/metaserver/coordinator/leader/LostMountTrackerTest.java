package io.curvefs.metaserver.coordinator.leader;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class LostMountTrackerTest {
  private static final Duration QUARANTINE = Duration.ofSeconds(60);

  private final AtomicLong nanos = new AtomicLong(-5);
  private final LostMountTracker lost = new LostMountTracker(nanos::get, List.of(1));

  private long seconds(int fileSystem) {
    return lost.mayWriteFor(fileSystem, QUARANTINE).toSeconds();
  }

  @Test
  void what_a_lost_mount_knew_counts_for_a_quarantine_and_a_margin() {
    assertThat(seconds(2)).isZero();
    lost.add(2);
    assertThat(seconds(2)).isEqualTo(65);
    nanos.addAndGet(Duration.ofSeconds(60).toNanos());
    assertThat(seconds(2)).isEqualTo(5);
    nanos.addAndGet(Duration.ofSeconds(6).toNanos());
    assertThat(seconds(2)).isZero();
  }

  @Test
  void a_new_leader_does_not_know_whom_the_one_before_has_lost() {
    assertThat(seconds(1)).isEqualTo(65);
    nanos.addAndGet(Duration.ofSeconds(66).toNanos());
    assertThat(seconds(1)).isZero();
  }
}
