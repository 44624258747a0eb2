package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.RankedJob;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JobRankingReportTest {
  private static JobRankingReport report(JobRanking.Builder ranking) {
    return new JobRankingReport(ranking.build(), Map.of(7L, "ada"));
  }

  private static RankedJob.Builder job(int uid, String name) {
    JobRates.Builder rates = JobRates.newBuilder().setMetaRequests(5).setStoreReadBytes(2048);
    return RankedJob.newBuilder()
        .setFileSystem("fs")
        .setHosts(3)
        .setBusiestHost("n1")
        .setLoad(JobLoad.newBuilder().setUid(uid).setJob(name).setRates(rates));
  }

  @Test
  void a_user_is_shown_by_name_or_else_by_unsigned_uid() {
    JobRankingReport report =
        report(
            JobRanking.newBuilder()
                .setMountsReporting(3)
                .addJobs(job(7, "slurm job 42"))
                .addJobs(job(-2, ""))
                .addJobs(job(-1, "unknown callers")));
    assertThat(report.text().replaceAll(" +", " "))
        .contains("slurm job 42 ada fs 3 5.0 0.0 2.0 KiB 0 B 0.00 n1\n")
        .contains("all jobs 4294967294 fs", "unknown callers - fs", "mounts reporting: 3 of 3")
        .doesNotContain("incomplete", "unlisted");
    assertThat(report.toJson()).containsEntry("complete", true);
  }

  @Test
  void each_cause_of_an_incomplete_ranking_is_named() {
    JobRankingReport report =
        report(JobRanking.newBuilder().setMountsAwaitingHeartbeat(2).setMountsUnresponsive(3));
    assertThat(report.text())
        .contains("0 of 5", "2 mounts have no heartbeat yet")
        .contains("3 mounts have no recent heartbeat")
        .doesNotContain("no job");
    assertThat(report.toJson()).containsEntry("complete", false);
  }
}
