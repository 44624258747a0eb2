package io.curvefs.tools.doctor;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Finding;
import io.curvefs.tools.doctor.DoctorReport.Interval;
import java.util.Map;

/** Gives a report the keys of docs/reference/json.md. */
public final class ReportJson {
  private ReportJson() {}

  public static JsonObject of(DoctorReport report) {
    return new JsonObject()
        .with("path", report.path())
        .with("started", report.started().toString())
        .with("seconds", report.seconds())
        .with("subject", report.subject())
        .with("verdict", ReportText.key(report.verdict()))
        .with("summary", report.summary())
        .with("findings", report.findings().stream().map(ReportJson::finding).toList())
        .with("tiers", tiers(report.tiers()))
        .with("jobs", report.jobs().stream().map(ReportJson::job).toList())
        .with("intervals", report.intervals().stream().map(ReportJson::interval).toList())
        .with("notes", report.notes());
  }

  private static JsonObject finding(Finding finding) {
    return new JsonObject()
        .with("id", finding.id())
        .with("title", finding.title())
        .with("evidence", finding.evidence())
        .with("fix", finding.fix());
  }

  private static JsonObject job(DoctorReport.Job job) {
    return new JsonObject()
        .with("job", job.key().label())
        .withIf(job.key().uid() != JobKey.UNKNOWN_UID, "uid", job.key().uid())
        .with("threads", job.threads())
        .with("waiting_percent", 100 * job.waitingShare())
        .with("tiers", tiers(job.tiers()));
  }

  private static JsonObject interval(Interval interval) {
    return new JsonObject()
        .with("start_seconds", interval.startSeconds())
        .with("seconds", interval.seconds())
        .with("requests_in_flight", interval.inFlight())
        .with("tiers", tiers(interval.tiers()));
  }

  private static JsonObject tiers(Map<ServiceTier, TierUsage> tiers) {
    JsonObject all = new JsonObject();
    tiers.forEach(
        (tier, usage) ->
            all.put(
                ReportText.key(tier),
                new JsonObject()
                    .with("requests", usage.requests())
                    .with("bytes", usage.bytes())
                    .with("wait_seconds", usage.waitSeconds())));
    return all;
  }
}
