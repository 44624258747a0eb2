package io.curvefs.tools.doctor;

import static io.curvefs.tools.page.HtmlPage.escape;
import static io.curvefs.tools.page.HtmlPage.row;
import static io.curvefs.tools.page.HtmlPage.section;
import static io.curvefs.tools.page.HtmlPage.table;
import static java.util.stream.Collectors.joining;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.tools.page.HtmlPage;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Locale;

/**
 * Renders a report as one HTML page that runs no script and loads nothing. Every string of the
 * report passes through {@link HtmlPage#escape}, and none is placed in an attribute.
 */
public final class DoctorPage {
  private DoctorPage() {}

  public static String render(DoctorReport report) {
    return HtmlPage.document(
        "curvefs doctor: " + report.path(),
        "",
        header(report),
        section("Findings", findings(report.findings()))
            + section("Tiers: " + report.subject(), tiers(report))
            + section("The whole mount over time", charts(report.intervals()))
            + section("Jobs", jobs(report.jobs()))
            + section("Notes", notes(report.notes())));
  }

  private static String header(DoctorReport report) {
    return """
        <header><p class="note">curvefs doctor watched <code id="path">%s</code> for %s from %s UTC</p>
        <div class="verdict %s"><h1>%s</h1><p>%s</p></div></header>
        """
        .formatted(
            escape(report.path()),
            DurationFormat.approximate(
                Duration.ofSeconds(Math.max(1, Math.round(report.seconds())))),
            TimeFormat.LOCAL.withZone(ZoneOffset.UTC).format(report.started()),
            ReportText.key(report.verdict()),
            report.verdict().title(),
            escape(report.summary()));
  }

  private static String findings(List<DoctorReport.Finding> findings) {
    StringBuilder html = new StringBuilder();
    for (DoctorReport.Finding finding : findings) {
      html.append(
          "<article><h3>%s</h3><p>%s</p><p><b>Fix:</b> %s</p></article>\n"
              .formatted(escape(finding.title()), escape(finding.evidence()), fix(finding)));
    }
    return html.toString();
  }

  private static String tiers(DoctorReport report) {
    double waitSeconds = report.tiers().values().stream().mapToDouble(TierUsage::waitSeconds).sum();
    StringBuilder rows = new StringBuilder();
    report
        .tiers()
        .forEach(
            (tier, usage) -> {
              if (!usage.equals(TierUsage.NONE)) {
                rows.append(
                    row(
                        "td",
                        TimeCharts.legendEntry(tier),
                        share(waitSeconds > 0 ? usage.waitSeconds() / waitSeconds : 0),
                        ByteSize.text(usage.bytes()),
                        String.format(Locale.ROOT, "%,d", usage.requests()),
                        String.format(Locale.ROOT, "%,.2f s", usage.waitSeconds()),
                        ReportText.latency(usage)));
              }
            });
    return table(rows, "Tier", "Share of wait", "Data", "Requests", "Wait", "Mean latency");
  }

  private static String jobs(List<DoctorReport.Job> jobs) {
    StringBuilder rows = new StringBuilder();
    for (DoctorReport.Job job : jobs) {
      long uid = job.key().uid();
      rows.append(
          row(
              "td",
              escape(job.key().label() + (uid == JobKey.UNKNOWN_UID ? "" : ", uid " + uid)),
              share(job.waitingShare()),
              ByteSize.text(job.total().bytes()),
              String.format(Locale.ROOT, "%,d", job.total().requests()),
              String.format(Locale.ROOT, "%,.2f s", job.total().waitSeconds()),
              String.format(Locale.ROOT, "%.1f", job.threads())));
    }
    return table(rows, "Job", "Time spent waiting", "Data", "Requests", "Wait", "Threads");
  }

  private static String charts(List<DoctorReport.Interval> intervals) {
    if (intervals.isEmpty()) {
      return "";
    }
    TimeCharts charts = new TimeCharts(intervals);
    return charts.throughput() + charts.latency() + charts.inFlight();
  }

  private static String notes(List<String> notes) {
    return notes.stream()
        .map(note -> "<p class=\"note\">" + escape(note) + "</p>\n")
        .collect(joining());
  }

  private static String share(double fraction) {
    return Math.round(100 * fraction) + " %" + HtmlPage.bar(fraction);
  }

  private static String fix(DoctorReport.Finding finding) {
    String[] parts = ReportText.adviceAndCommand(finding);
    return escape(parts[0])
        + (parts.length > 1 ? " <code class=\"command\">" + escape(parts[1]) + "</code>" : "");
  }
}
