package io.curvefs.tools.doctor;

import static java.util.stream.Collectors.joining;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * Renders a report as one HTML page that runs no script and loads nothing. Every string of the
 * report passes through {@link #escape}, and none is placed in an attribute.
 */
public final class DoctorPage {
  private DoctorPage() {}

  public static String render(DoctorReport report) {
    return """
        <!DOCTYPE html>
        <html lang="en"><head><meta charset="utf-8">
        <meta http-equiv="Content-Security-Policy"
          content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>curvefs doctor: %s</title>
        <style>%s</style></head>
        <body>%s<main>%s</main></body></html>
        """
        .formatted(
            escape(report.path()),
            styleSheet(),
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

  private static String section(String title, String html) {
    return html.isEmpty()
        ? ""
        : "<section><h2>%s</h2>\n%s</section>\n".formatted(escape(title), html);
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

  private static String table(CharSequence rows, String... headings) {
    return rows.isEmpty()
        ? ""
        : "<div class=\"table\"><table><thead>%s</thead>%s</table></div>"
            .formatted(row("th", headings), rows);
  }

  private static String row(String tag, String... cells) {
    return Stream.of(cells)
        .map(html -> "<" + tag + ">" + html + "</" + tag + ">")
        .collect(joining("", "<tr>", "</tr>\n"));
  }

  private static String share(double fraction) {
    return "%1$s %%<span class=\"bar\"><span style=\"width: %1$s%%\"></span></span>"
        .formatted(Math.round(100 * fraction));
  }

  private static String fix(DoctorReport.Finding finding) {
    String[] parts = ReportText.adviceAndCommand(finding);
    return escape(parts[0])
        + (parts.length > 1 ? " <code class=\"command\">" + escape(parts[1]) + "</code>" : "");
  }

  /**
   * Also replaces control characters, characters that reorder text, and the unpaired surrogates
   * that stand for a file name's invalid bytes, which UTF-8 cannot encode.
   */
  private static String escape(String text) {
    return text.replace("&", "&amp;")
        .replace("<", "&lt;")
        .replace(">", "&gt;")
        .replaceAll("[\\p{Cc}\\p{Cs}\\x{202A}-\\x{202E}\\x{2066}-\\x{2069}]", "&#xFFFD;");
  }

  private static String styleSheet() {
    try (InputStream in = DoctorPage.class.getResourceAsStream("page.css")) {
      return new String(Objects.requireNonNull(in).readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
