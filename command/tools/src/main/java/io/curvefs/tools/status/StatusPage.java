package io.curvefs.tools.status;

import static io.curvefs.tools.page.HtmlPage.escape;
import static java.util.stream.Collectors.joining;

import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.tools.page.HtmlPage;
import io.curvefs.tools.status.StatusSection.Cell;
import java.time.ZoneOffset;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Renders the status as one {@link HtmlPage}, with every problem and more rows than the text. */
public final class StatusPage {
  private static final int ROWS_MAX = 50;

  /** The script writes the age of outdated figures here. */
  private static final String STALE_BANNER = "<p id=\"stale\" role=\"status\"></p>";

  private StatusPage() {}

  /**
   * Returns the page.
   *
   * @param history null for a file; otherwise the page has plots, and renews itself in place
   */
  public static String render(
      ClusterOverview overview, StatusFindings findings, @Nullable ActivityHistory history) {
    List<StatusSection> sections = StatusSections.of(overview);
    String main =
        (history == null ? "" : HtmlPage.section("Activity", history.charts()))
            + section(sections.get(0))
            + HtmlPage.section("Raft groups", GroupMap.render(overview.cluster()))
            + HtmlPage.section("Hosts", HostGrid.render(overview))
            + sections.stream().skip(1).map(StatusPage::section).collect(joining());
    return HtmlPage.document(
        "curvefs status: " + StatusText.verdict(findings),
        HtmlPage.style(StatusPage.class, "status.css"),
        (history == null ? "" : STALE_BANNER) + header(overview, findings),
        main,
        history == null ? "" : HtmlPage.resource(StatusPage.class, "status.js"));
  }

  private static String header(ClusterOverview overview, StatusFindings findings) {
    return """
        <header><p class="note">curvefs status at %s UTC</p>
        <div class="verdict %s"><h1>%s</h1>%s</div>%s</header>
        """
        .formatted(
            TimeFormat.LOCAL.withZone(ZoneOffset.UTC).format(overview.time()),
            findings.problems().isEmpty() ? "good" : "bad",
            StatusText.verdict(findings),
            findings.problems().stream()
                .map(problem -> "<p class=\"problem\">" + withCommands(problem) + "</p>")
                .collect(joining()),
            notes(findings.notes()));
  }

  private static String withCommands(String text) {
    return escape(text).replaceAll("'(curvefs [^']*)'", "<code>$1</code>");
  }

  private static String notes(List<String> lines) {
    return lines.stream()
        .map(line -> "<p class=\"note\">" + withCommands(line) + "</p>")
        .collect(joining());
  }

  private static String section(StatusSection section) {
    String rows =
        section.rows().stream()
            .limit(ROWS_MAX)
            .map(
                row ->
                    HtmlPage.row("td", row.stream().map(StatusPage::cell).toArray(String[]::new)))
            .collect(joining());
    return HtmlPage.section(
        section.title(),
        "<p>%s</p>%s%s"
            .formatted(
                withCommands(section.summary()),
                HtmlPage.table(rows, section.headings().toArray(String[]::new)),
                notes(section.linesAfter(ROWS_MAX))));
  }

  private static String cell(Cell cell) {
    return escape(cell.text())
        + (cell.share().isPresent() ? HtmlPage.bar(cell.share().getAsDouble()) : "");
  }
}
