package io.curvefs.tools.doctor;

import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Finding;
import io.curvefs.tools.doctor.DoctorReport.Verdict;
import java.util.Locale;

/** Formats a report for a terminal. */
public final class ReportText {
  private static final int COLUMNS = 100;
  private static final int JOBS_MAX = 10;

  private ReportText() {}

  public static String render(DoctorReport report) {
    StringBuilder text = new StringBuilder();
    text.append(
        wrap("", "%s: %s, %.1f s".formatted(report.path(), report.subject(), report.seconds())));
    text.append('\n')
        .append(report.verdict().title())
        .append(".\n")
        .append(wrap("", report.summary()));
    if (report.tiers().values().stream().anyMatch(usage -> usage.requests() > 0)) {
      text.append('\n').append(tiers(report));
    }
    if (report.jobs().size() > (report.verdict() == Verdict.IDLE ? 0 : 1)) {
      text.append('\n').append(jobs(report));
    }
    for (Finding finding : report.findings()) {
      text.append('\n').append(TerminalEscaper.escape(finding.title())).append('\n');
      text.append(wrap("  ", finding.evidence()));
      // A final command stays on one line, so that it can be pasted.
      String[] fix = adviceAndCommand(finding);
      text.append(wrap("  ", "Fix: " + fix[0]));
      if (fix.length > 1) {
        text.append("    ").append(TerminalEscaper.escape(fix[1])).append('\n');
      }
    }
    text.append('\n');
    report.notes().forEach(note -> text.append(wrap("", note)));
    return text.toString();
  }

  private static TextTable tiers(DoctorReport report) {
    double waited = report.tiers().values().stream().mapToDouble(TierUsage::waitSeconds).sum();
    TextTable table =
        new TextTable("TIER", "REQUESTS", "DATA", "THROUGHPUT", "LATENCY", "SHARE OF WAIT");
    report
        .tiers()
        .forEach(
            (tier, usage) -> {
              if (!usage.equals(TierUsage.NONE)) {
                table.row(
                    name(tier),
                    usage.requests(),
                    usage.bytes() == 0 ? "-" : ByteSize.text(usage.bytes()),
                    usage.bytes() == 0
                        ? "-"
                        : ByteSize.text((double) usage.bytes() / report.seconds()) + "/s",
                    latency(usage),
                    percent(usage.waitSeconds(), waited));
              }
            });
    return table;
  }

  private static String jobs(DoctorReport report) {
    TextTable table = new TextTable("JOB", "UID", "THREADS", "REQUESTS", "DATA", "WAITING");
    for (DoctorReport.Job job : report.jobs().stream().limit(JOBS_MAX).toList()) {
      table.row(
          job.key().label(),
          job.key().uid() == JobKey.UNKNOWN_UID ? "-" : job.key().uid(),
          Math.round(job.threads()),
          job.total().requests(),
          ByteSize.text(job.total().bytes()),
          percent(job.waitingShare(), 1));
    }
    int more = report.jobs().size() - JOBS_MAX;
    return table + (more > 0 ? "and " + more + " more, which --json lists\n" : "");
  }

  private static String wrap(String indent, String paragraph) {
    String line = "(.{1,%d}|\\S+)(?: (?!%%)|$)".formatted(COLUMNS - indent.length());
    return TerminalEscaper.escape(paragraph).replaceAll(line, indent + "$1\n");
  }

  /** Splits a fix before its final command, if it has one. */
  static String[] adviceAndCommand(Finding finding) {
    return finding.fix().split("(?<=:) (?=curvefs )", 2);
  }

  static String name(ServiceTier tier) {
    return tier == ServiceTier.DISK ? "disk cache" : key(tier);
  }

  static String key(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }

  static String percent(double part, double whole) {
    return "%.0f %%".formatted(whole > 0 ? 100 * part / whole : 0);
  }

  static String latency(TierUsage usage) {
    if (usage.requests() == 0 || usage.waitSeconds() == 0) {
      return "-";
    }
    double millis = 1000 * usage.waitSeconds() / (double) usage.requests();
    return millis < 10 ? "%.2f ms".formatted(millis) : "%.0f ms".formatted(millis);
  }

  static String threads(double mean) {
    return Math.round(mean) == 1 ? "1 thread" : Math.round(mean) + " threads";
  }
}
