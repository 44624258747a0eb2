package io.curvefs.tools.page;

import java.util.Locale;

/**
 * The frame of an SVG chart of values over time. Coordinates are percentages, so that a chart fills
 * any width while its text keeps its size. No argument is escaped.
 */
public record TimeChart(ChartAxis time, String timeTitle, ChartAxis axis) {
  /** Returns a path of the kind "area" or "line". Its name is also the CSS class of its colour. */
  public static String path(String kind, String name, CharSequence data) {
    return "<path class=\"%s %s\" d=\"%s\"><title>%s</title></path>\n"
        .formatted(kind, name, data, name);
  }

  public String figure(String title, String detail, String legend, String paths) {
    StringBuilder grid = new StringBuilder();
    for (double tick : axis.ticks()) {
      grid.append(
          String.format(
              Locale.ROOT,
              """
          <line x2="100%%" y1="%1$.2f%%" y2="%1$.2f%%"/><text class="y" x="-8" y="%1$.2f%%" dy="4">%2$s</text>
          """,
              100 - axis.percent(tick),
              axis.label().apply(tick)));
    }
    for (double tick : time.ticks()) {
      grid.append(
          String.format(
              Locale.ROOT,
              """
          <line x1="%1$.2f%%" x2="%1$.2f%%" y2="103%%"/><text x="%1$.2f%%" y="100%%" dy="20">%2$s</text>
          """,
              time.percent(tick),
              time.label().apply(tick)));
    }
    return """
        <figure><figcaption><h3>%s <small>%s</small></h3><div>%s</div></figcaption>
        <div class="plot"><svg role="img" aria-label="%s" width="100%%" height="160">
        %s<text x="50%%" y="100%%" dy="38">%s</text>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">%s</svg></svg></div></figure>
        """
        .formatted(title, detail, legend, title, grid, timeTitle, paths);
  }
}
