package io.curvefs.admin.cluster;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.JobRanking;
import io.curvefs.proto.JobRates;
import io.curvefs.proto.RankedJob;
import io.curvefs.runtime.metrics.JobLoads;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * The output of {@code curvefs top}.
 *
 * @param userNames the names that this host knows, by uid
 */
public record JobRankingReport(JobRanking ranking, Map<Long, String> userNames) {
  public static List<Long> uids(JobRanking ranking) {
    return ranking.getJobsList().stream()
        .map(JobRankingReport::uid)
        .filter(uid -> uid != JobKey.UNKNOWN_UID)
        .toList();
  }

  private static long uid(RankedJob job) {
    return Integer.toUnsignedLong(job.getLoad().getUid());
  }

  /** Returns the name of a job's user, or the uid if this host knows no name. */
  public String userOf(RankedJob job) {
    String number = uid(job) == JobKey.UNKNOWN_UID ? "-" : Long.toString(uid(job));
    return userNames.getOrDefault(uid(job), number);
  }

  private int missingMounts() {
    return ranking.getMountsAwaitingHeartbeat() + ranking.getMountsUnresponsive();
  }

  public String text() {
    int mounts = ranking.getMountsReporting() + missingMounts();
    if (mounts == 0) {
      return "no mounts are connected\n";
    }
    StringBuilder text = new StringBuilder();
    if (ranking.getJobsCount() > 0) {
      text.append(table());
    } else if (ranking.getMountsReporting() > 0) {
      text.append("no job has used the reporting mounts recently\n");
    }
    text.append("mounts reporting: " + ranking.getMountsReporting() + " of " + mounts + "\n");
    if (ranking.getJobsOmitted() > 0) {
      text.append("rows not shown: " + ranking.getJobsOmitted() + " (see --top)\n");
    }
    if (ranking.hasUnlisted()) {
      text.append(
          "(unlisted) is the load beyond the "
              + JobLoads.REPORTED_JOBS_MAX
              + " busiest jobs of each mount; run 'curvefs profile DIR --by job' on a host for more\n");
    }
    return text
        + gap(
            ranking.getMountsAwaitingHeartbeat(),
            "no heartbeat yet, because the mount or the coordinator's leader is new; try again in"
                + " a few seconds")
        + gap(ranking.getMountsUnresponsive(), "no recent heartbeat; see 'curvefs clients'");
  }

  private static String gap(int mounts, String cause) {
    return mounts == 0
        ? ""
        : "incomplete: " + mounts + (mounts == 1 ? " mount has " : " mounts have ") + cause + "\n";
  }

  private TextTable table() {
    TextTable table =
        new TextTable(
            "JOB",
            "USER",
            "FILE SYSTEM",
            "HOSTS",
            "META/s",
            "REQUESTS/s",
            "STORE READ/s",
            "WRITTEN/s",
            "WAIT",
            "BUSIEST HOST");
    for (RankedJob job : ranking.getJobsList()) {
      String name = job.getLoad().getJob();
      table.row(
          cells(
              List.of(
                  name.isEmpty() ? "all jobs" : name,
                  userOf(job),
                  job.getFileSystem(),
                  job.getHosts()),
              job.getLoad().getRates(),
              job.getBusiestHost()));
    }
    if (ranking.hasUnlisted()) {
      table.row(cells(List.of("(unlisted)", "", "", ""), ranking.getUnlisted(), ""));
    }
    return table.row(cells(List.of("total", "", "", ""), ranking.getTotal(), ""));
  }

  private static List<Object> cells(List<Object> first, JobRates rates, String host) {
    List<Object> cells = new ArrayList<>(first);
    cells.add(String.format(Locale.ROOT, "%.1f", rates.getMetaRequests()));
    cells.add(String.format(Locale.ROOT, "%.1f", rates.getRequests()));
    cells.add(ByteSize.text(rates.getStoreReadBytes()));
    cells.add(ByteSize.text(rates.getWrittenBytes()));
    cells.add(String.format(Locale.ROOT, "%.2f", rates.getWaitSeconds()));
    cells.add(host);
    return cells;
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("complete", missingMounts() == 0)
        .with("jobs", ranking.getJobsList().stream().map(this::toJson).toList())
        .with("jobs_omitted", ranking.getJobsOmitted())
        .with("unlisted", withRates(new JsonObject(), ranking.getUnlisted()))
        .with("total", withRates(new JsonObject(), ranking.getTotal()))
        .with("mounts_reporting", ranking.getMountsReporting())
        .with("mounts_unheard", ranking.getMountsAwaitingHeartbeat())
        .with("mounts_silent", ranking.getMountsUnresponsive());
  }

  private JsonObject toJson(RankedJob job) {
    String user = userNames.getOrDefault(uid(job), "");
    return withRates(
        new JsonObject()
            .withIf(!job.getLoad().getJob().isEmpty(), "job", job.getLoad().getJob())
            .withIf(uid(job) != JobKey.UNKNOWN_UID, "uid", uid(job))
            .withIf(!user.isEmpty(), "user", user)
            .with("file_system", job.getFileSystem())
            .with("hosts", job.getHosts())
            .with("busiest_host", job.getBusiestHost()),
        job.getLoad().getRates());
  }

  private static JsonObject withRates(JsonObject object, JobRates rates) {
    return object
        .with("meta_requests_per_second", rates.getMetaRequests())
        .with("requests_per_second", rates.getRequests())
        .with("store_read_bytes_per_second", rates.getStoreReadBytes())
        .with("cache_read_bytes_per_second", rates.getCacheReadBytes())
        .with("written_bytes_per_second", rates.getWrittenBytes())
        .with("wait_seconds_per_second", rates.getWaitSeconds());
  }
}
