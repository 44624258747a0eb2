package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import java.util.Arrays;
import org.junit.jupiter.api.Test;

class CopyRateTest {
  private static final long MIB = 1 << 20;
  private static final long SECOND = 1_000_000_000;

  /** JRaft's, when it got nothing. */
  private static final long RETRY = SECOND;

  /** As {@link RaftHost} has it. */
  private static final long PIECE = MIB / 4;

  private static final long ROUND_TRIP = SECOND / 5000;

  private long now = -SECOND; // the monotonic clock may begin anywhere
  private long waited;

  private SnapshotRateLimiter rate(long bytesPerSecond) {
    return new SnapshotRateLimiter(bytesPerSecond, () -> now, nanos -> waited = nanos);
  }

  /** How many bytes each of some copies gets, that ask for a piece again and again. */
  private long[] copy(SnapshotRateLimiter rate, int copies, int seconds) {
    long[] bytes = new long[copies];
    long[] asks = new long[copies];
    Arrays.fill(asks, now);
    long end = now + seconds * SECOND;
    while (true) {
      int first = 0;
      for (int copy = 1; copy < copies; copy++) {
        first = asks[copy] < asks[first] ? copy : first;
      }
      if (asks[first] >= end) {
        now = end;
        return bytes;
      }
      now = asks[first];
      waited = 0;
      long piece = rate.throttledByThroughput(PIECE);
      bytes[first] += piece;
      asks[first] = now + (piece == 0 ? RETRY : waited + ROUND_TRIP);
    }
  }

  @Test
  void copies_of_all_groups_share_the_rate_and_all_go_on() {
    for (long mib : new long[] {1, 50, 500}) {
      for (int copies : new int[] {1, 4, 24}) {
        long[] bytes = copy(rate(mib * MIB), copies, 60);
        assertThat(bytes).as("%d copies at %d MiB/s", copies, mib).doesNotContain(0);
        assertThat(Arrays.stream(bytes).sum() / 60.0 / MIB)
            .as("%d copies at %d MiB/s", copies, mib)
            .isCloseTo(mib, withinPercentage(5));
      }
    }
  }

  @Test
  void a_copy_under_way_follows_another_rate() {
    SnapshotRateLimiter rate = rate(MIB);
    assertThat(copy(rate, 1, 10)[0]).isCloseTo(10 * MIB, withinPercentage(5));
    rate.set(100 * MIB);
    assertThat(copy(rate, 1, 10)[0]).isCloseTo(1000 * MIB, withinPercentage(2));
    rate.set(0);
    assertThat(rate.throttledByThroughput(MIB)).as("no limit").isEqualTo(MIB);
    assertThat(rate.throttledByThroughput(Integer.MAX_VALUE)).isEqualTo(Integer.MAX_VALUE);
  }

  @Test
  void an_idle_time_is_no_credit() {
    SnapshotRateLimiter rate = rate(100 * MIB);
    now += 3600 * SECOND;
    assertThat(copy(rate, 1, 1)[0]).isLessThan(110 * MIB);
  }
}
