package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ReplicaCopy;
import io.curvefs.proto.SnapshotTraffic;
import java.util.List;
import org.junit.jupiter.api.Test;

class ReplicaCopyReportTest {
  private static ReplicaCopyReport report(long receivedGib, long verifiedGib) {
    SnapshotTraffic.Builder progress =
        SnapshotTraffic.newBuilder()
            .setReceivedBytes(receivedGib << 30)
            .setVerifiedBytes(verifiedGib << 30)
            .setMillis(60_000);
    return new ReplicaCopyReport(
        List.of(
            ReplicaCopy.newBuilder()
                .setGroup(2)
                .setServer(4)
                .setTotalBytes(30L << 30)
                .setProgress(progress)
                .build()));
  }

  @Test
  void the_time_left_follows_from_the_rate_so_far() {
    assertThat(report(6, 0).lines())
        .containsExactly("server 4 has received 6.0 GiB of 30.0 GiB of group 2, about 4m left");
    assertThat(report(0, 0).summaryOr("")).doesNotContain("left");
  }

  @Test
  void the_verification_is_progress_too() {
    assertThat(report(30, 1).summaryOr("")).startsWith("server 4 has verified 1.0 GiB of 30.0 GiB");
    assertThat(report(30, 1).doneBytes()).isGreaterThan(report(30, 0).doneBytes());
  }
}
