package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecentWarmupRateTest {
  private static final long MIB = 1 << 20;

  private static WarmupJobStatus job(int seconds, long bytesDone) {
    return new WarmupJobStatus(
        1,
        WarmupJobRequest.of(WarmupJobKind.ADD, "/d", WarmupTierSelection.DISK),
        WarmupJobState.RUNNING,
        0,
        0,
        seconds * 1000L,
        1_000_000,
        1_000_000 * MIB,
        bytesDone / MIB,
        bytesDone,
        0,
        0,
        0,
        "",
        List.of());
  }

  @Test
  void what_was_there_already_does_not_count_for_the_time_that_is_left() {
    RecentWarmupRate rate = new RecentWarmupRate();
    assertThat(rate.format(job(1, 900_000 * MIB))).startsWith("878.9 GiB/s, 900000 files/s");
    for (int second = 2; second < 60; second++) {
      rate.format(job(second, (900_000 + second * 100) * MIB));
    }
    assertThat(rate.format(job(60, 906_000 * MIB)))
        .isEqualTo("100.0 MiB/s, 100 files/s, 15:40 min left");
  }
}
