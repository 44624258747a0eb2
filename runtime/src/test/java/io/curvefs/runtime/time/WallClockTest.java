package io.curvefs.runtime.time;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import java.time.Instant;
import org.junit.jupiter.api.Test;

/** Ids that contain the time. */
class WallClockTest {
  @Test
  void a_slice_of_a_leader_is_another_one_when_its_log_begins_again() {
    RaftGroupId group = new RaftGroupId(3);
    SliceId before = SliceId.of(group, 70, 1_000);
    assertThat(SliceId.of(group, 70, 1_001)).isNotEqualTo(before);
    assertThat(SliceId.of(group, 71, 1_000)).isNotEqualTo(before);
    assertThat(before.value() >>> 48).isEqualTo((1 << 14) + 3);
    long earlierReleases = 1L << 40; // log indexes that were the lower 48 bits
    WallClock now = () -> WallClock.of(Instant.parse("2026-12-01T00:00:00Z"));
    assertThat(SliceId.of(group, 1, now.idSeconds()).value() & ((1L << 48) - 1))
        .isGreaterThan(earlierReleases);
  }

  @Test
  void a_wrong_clock_leaves_ids_for_later() {
    WallClock ahead = () -> WallClock.of(Instant.parse("2199-01-01T00:00:00Z"));
    WallClock behind = () -> WallClock.of(Instant.EPOCH);
    assertThat(behind.idSeconds()).isEqualTo(1);
    assertThat(SliceId.of(new SessionId(ahead.idSeconds() + 1_000_000), 1)).isNotNull();
  }
}
