package io.curvefs.metaserver.coordinator.session;

import io.curvefs.proto.Client;
import io.curvefs.proto.JobLoad;
import io.curvefs.proto.JobLoadReport;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.RankJobsRequest;
import io.curvefs.proto.RankedJob;
import io.curvefs.runtime.metrics.JobLoads;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Adds up the job loads in the last heartbeat of each mount. Has no state and no side effects. */
final class JobRanker {
  private static final int JOB_NAME_CHARS_MAX = 128;

  /** The rates of a mount that has missed two heartbeats are no longer recent. */
  private static final Duration SILENCE_MAX = Duration.ofSeconds(12);

  private record Key(String fileSystem, int uid, String job) {}

  private record Row(Key key, JobRates sum, Map<String, JobRates> byHost) {}

  private JobRanker() {}

  /** Returns the part of a report that the leader keeps, whose size is bounded. */
  static JobLoadReport bounded(JobLoadReport report) {
    JobLoadReport.Builder kept = JobLoadReport.newBuilder();
    for (JobLoad load : report.getJobsList()) {
      if (kept.getJobsCount() < JobLoads.REPORTED_JOBS_MAX
          && load.getJob().length() <= JOB_NAME_CHARS_MAX) {
        kept.addJobs(load);
      } else {
        kept.setUnlisted(JobLoads.sum(kept.getUnlisted(), load.getRates()));
      }
    }
    if (report.hasUnlisted()) {
      kept.setUnlisted(JobLoads.sum(kept.getUnlisted(), report.getUnlisted()));
    }
    return kept.build();
  }

  /** Ranks the jobs of these clients. */
  static JobRanking rank(List<Client> clients, RankJobsRequest request) {
    JobRanking.Builder ranking = JobRanking.newBuilder();
    Map<Key, Map<String, JobRates>> jobs = new HashMap<>();
    for (Client client : clients) {
      if (!client.getSession().getMountPoint().startsWith("/")) {
        continue; // a command, such as gc
      }
      if (client.getHeartbeatAgeMillis() > SILENCE_MAX.toMillis()) {
        ranking.setMountsUnresponsive(ranking.getMountsUnresponsive() + 1);
      } else if (client.hasJobLoads()) {
        ranking.setMountsReporting(ranking.getMountsReporting() + 1);
        add(client, request.getByUser(), jobs, ranking);
      } else if (client.getRoutingEpoch() == 0) {
        ranking.setMountsAwaitingHeartbeat(ranking.getMountsAwaitingHeartbeat() + 1);
      } else {
        ranking.setMountsOutdated(ranking.getMountsOutdated() + 1);
      }
    }

    Comparator<JobRates> order = JobLoads.busiestFirst(request.getOrder());
    List<Row> rows =
        jobs.entrySet().stream()
            .map(job -> row(job.getKey(), job.getValue()))
            .sorted(Comparator.comparing(Row::sum, order).thenComparing(row -> row.key.job))
            .toList();
    rows.stream()
        .limit(Math.min(Integer.toUnsignedLong(request.getLimit()), JobLoads.RANKED_JOBS_MAX))
        .forEach(row -> ranking.addJobs(ranked(row, order)));
    return ranking
        .setJobsOmitted(rows.size() - ranking.getJobsCount())
        .setTotal(rows.stream().map(Row::sum).reduce(ranking.getUnlisted(), JobLoads::sum))
        .build();
  }

  private static void add(
      Client mount,
      boolean byUser,
      Map<Key, Map<String, JobRates>> jobs,
      JobRanking.Builder ranking) {
    JobLoadReport report = mount.getJobLoads();
    for (JobLoad load : report.getJobsList()) {
      Key key = new Key(mount.getFileSystem(), load.getUid(), byUser ? "" : load.getJob());
      jobs.computeIfAbsent(key, same -> new HashMap<>())
          .merge(mount.getSession().getHost(), load.getRates(), JobLoads::sum);
    }
    if (report.hasUnlisted()) {
      ranking.setUnlisted(JobLoads.sum(ranking.getUnlisted(), report.getUnlisted()));
    }
  }

  private static Row row(Key key, Map<String, JobRates> byHost) {
    return new Row(key, byHost.values().stream().reduce(JobLoads::sum).orElseThrow(), byHost);
  }

  private static RankedJob ranked(Row row, Comparator<JobRates> order) {
    return RankedJob.newBuilder()
        .setFileSystem(row.key.fileSystem)
        .setLoad(JobLoad.newBuilder().setUid(row.key.uid).setJob(row.key.job).setRates(row.sum))
        .setHosts(row.byHost.size())
        .setBusiestHost(
            row.byHost.entrySet().stream()
                .min(Map.Entry.comparingByValue(order))
                .orElseThrow()
                .getKey())
        .build();
  }
}
