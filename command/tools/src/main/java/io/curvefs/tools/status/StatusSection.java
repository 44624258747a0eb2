package io.curvefs.tools.status;

import io.curvefs.client.text.ByteSize;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.OptionalDouble;

/**
 * One part of the status, which the text and the page both show.
 *
 * @param summary follows the title
 * @param rows the most important first, because only the first ones may be shown
 * @param command shows all rows
 * @param lines follow the table
 */
record StatusSection(
    String title,
    String summary,
    List<String> headings,
    List<List<StatusSection.Cell>> rows,
    String command,
    List<String> lines) {
  /**
   * A cell of a table.
   *
   * @param isName whether the text may be shortened to fit a terminal
   * @param share if present, the page draws it as a bar
   */
  record Cell(String text, boolean isName, OptionalDouble share) {
    static final Cell NONE = of("-");

    static Cell of(String text) {
      return new Cell(text, false, OptionalDouble.empty());
    }

    static Cell name(String text) {
      return new Cell(text, true, OptionalDouble.empty());
    }

    static Cell count(double number) {
      return of(String.format(Locale.ROOT, "%,.0f", number));
    }

    static Cell bytes(double bytes) {
      return of(ByteSize.text(bytes));
    }

    static Cell percent(OptionalDouble share) {
      return share.isEmpty()
          ? NONE
          : new Cell((long) (100 * share.getAsDouble()) + "%", false, share);
    }

    static Cell percent(long part, long whole) {
      return whole == 0 ? NONE : percent(OptionalDouble.of((double) part / (double) whole));
    }
  }

  /** Returns the lines that follow a table of at most this many rows. */
  List<String> linesAfter(int rowsMax) {
    List<String> all = new ArrayList<>(lines);
    if (rows.size() > rowsMax) {
      all.add(0, "'%s' shows the other rows".formatted(command));
    }
    return all;
  }
}
