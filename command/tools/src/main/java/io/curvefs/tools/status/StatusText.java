package io.curvefs.tools.status;

import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.tools.status.StatusSection.Cell;
import java.util.List;

/** Formats the status for one screen, however large the cluster is. */
public final class StatusText {
  private static final int COLUMNS = 100;
  private static final String INDENT = "  ";
  private static final int ROWS_MAX = 5;
  private static final int NAME_CHARS_MIN = 8;

  private final StringBuilder text = new StringBuilder();

  private StatusText() {}

  public static String render(ClusterOverview overview, StatusFindings findings) {
    StatusText screen = new StatusText();
    screen.wrap("", "", verdict(findings));
    screen.list(findings.problems());
    if (!findings.notes().isEmpty()) {
      screen.wrap("", "", "Notes");
      screen.list(findings.notes());
    }
    StatusSections.of(overview).forEach(screen::section);
    return screen.text.toString();
  }

  static String verdict(StatusFindings findings) {
    int problems = findings.problems().size();
    return problems == 0 ? "Healthy" : StatusFindings.counted(problems, "problem");
  }

  private void list(List<String> items) {
    int shown = 2 * ROWS_MAX;
    items.stream().limit(shown).forEach(item -> wrap(INDENT + "- ", INDENT + INDENT, item));
    if (items.size() > shown) {
      wrap(INDENT, INDENT, "and " + (items.size() - shown) + " more: --json lists all");
    }
  }

  private void section(StatusSection section) {
    text.append('\n');
    wrap("", INDENT, section.title() + ": " + section.summary());
    if (!section.rows().isEmpty()) {
      int nameCharsMax = COLUMNS / 2;
      List<String> lines = table(section, nameCharsMax);
      while (nameCharsMax > NAME_CHARS_MIN
          && lines.stream().anyMatch(line -> line.length() > COLUMNS)) {
        lines = table(section, --nameCharsMax);
      }
      lines.forEach(line -> text.append(line).append('\n'));
    }
    section.linesAfter(ROWS_MAX).forEach(line -> wrap(INDENT, INDENT, line));
  }

  private static List<String> table(StatusSection section, int nameCharsMax) {
    TextTable table = new TextTable(section.headings());
    section.rows().stream()
        .limit(ROWS_MAX)
        .forEach(
            row -> table.row(row.stream().map(cell -> shortened(cell, nameCharsMax)).toList()));
    return table.toString().lines().map(line -> INDENT + line).toList();
  }

  /** Keeps both ends of a long name, because a port or a number at its end often identifies it. */
  private static String shortened(Cell cell, int charsMax) {
    int[] chars = cell.text().codePoints().toArray();
    int kept = (charsMax - 2) / 2;
    return !cell.isName() || chars.length <= charsMax
        ? cell.text()
        : new String(chars, 0, kept) + ".." + new String(chars, chars.length - kept, kept);
  }

  /** Adds a paragraph. It keeps a quoted command on one line, so that it can be copied. */
  private void wrap(String firstIndent, String indent, String paragraph) {
    String rest = TerminalEscaper.escape(paragraph);
    String prefix = firstIndent;
    while (prefix.length() + rest.length() > COLUMNS) {
      int room = COLUMNS - prefix.length();
      int command = rest.lastIndexOf(" 'curvefs ", room);
      boolean splitsCommand = command > 0 && rest.indexOf('\'', command + 2) >= room - 1;
      int blank = splitsCommand ? command : rest.lastIndexOf(' ', room);
      int end = blank > 0 ? blank : room;
      text.append(prefix).append(rest, 0, end).append('\n');
      rest = rest.substring(end).stripLeading();
      prefix = indent;
    }
    text.append(prefix).append(rest).append('\n');
  }
}
