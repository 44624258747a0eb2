package io.curvefs.bench.epochs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cli.quickstart.TrainingDataset;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class EpochsBenchmarkReportTest {
  private static final TrainingDataset.DatasetShape SHAPE =
      new TrainingDataset.DatasetShape(2, 1, 1, 1 << 20);
  private static final EpochsBenchmarkOptions OPTIONS =
      new EpochsBenchmarkOptions(SHAPE, 8, 16, 3, 20, 0, "", 1);

  private final EpochsBenchmarkReport report =
      new EpochsBenchmarkReport(OPTIONS, new TrainingDataset(1, SHAPE));

  @BeforeEach
  void everySourceOnce() {
    for (EpochWorkload workload : EpochWorkload.values()) {
      for (EpochCacheScenario source : EpochCacheScenario.values()) {
        report.add(workload, source, new EpochResult(10, 100, 1000, 0, 0));
      }
    }
  }

  @Test
  void a_ratio_is_the_median_of_the_ratios_of_rounds() {
    for (double seconds : new double[] {20, 5}) {
      report.add(
          EpochWorkload.FILES, EpochCacheScenario.LOCAL_DISK, new EpochResult(10, 100, 1000, 0, 0));
      report.add(
          EpochWorkload.FILES,
          EpochCacheScenario.WARM_DISK,
          new EpochResult(seconds, 100, 1000, 0, 0));
    }
    report.add(
        EpochWorkload.FILES, EpochCacheScenario.LOCAL_DISK, new EpochResult(1, 100, 1000, 0, 0));
    report.add(
        EpochWorkload.FILES, EpochCacheScenario.WARM_DISK, new EpochResult(2, 100, 1000, 0, 0));

    // 1, 1/2, 2, 1/2
    assertThat(report.values()).containsEntry("warm_disk_ratio", 0.75);
    assertThat(report.values()).containsEntry("shards_warm_disk_ratio", 1.0);
  }

  @Test
  void requests_and_wrong_bytes_are_summed_over_the_rounds() {
    for (EpochCacheScenario local :
        new EpochCacheScenario[] {
          EpochCacheScenario.LOCAL_DISK, EpochCacheScenario.LOCAL_PAGE_CACHE
        }) {
      report.add(EpochWorkload.FILES, local, new EpochResult(10, 100, 1000, 0, 0));
    }
    report.add(
        EpochWorkload.FILES, EpochCacheScenario.WARM_DISK, new EpochResult(10, 100, 1000, 3, 7));
    report.add(
        EpochWorkload.FILES,
        EpochCacheScenario.WARM_PAGE_CACHE,
        new EpochResult(10, 100, 1000, 1, 0));
    report.add(
        EpochWorkload.RECORDS, EpochCacheScenario.COLD, new EpochResult(10, 100, 1000, 9, 0));
    report.add(
        EpochWorkload.RECORDS,
        EpochCacheScenario.SECOND_HOST,
        new EpochResult(10, 100, 1000, 5, 2));

    assertThat(report.values())
        .containsEntry("warm_epoch_s3_gets", 4L)
        .containsEntry("warm_disk_s3_gets", 3L)
        .containsEntry("second_host_s3_gets", 0L)
        .containsEntry("records_second_host_s3_gets", 5L)
        .containsEntry("wrong_bytes", 9L);
    assertThat(report.text()).contains("9 wrong bytes");
  }
}
