package io.curvefs.runtime.metrics;

import io.micrometer.core.instrument.Tag;
import java.util.List;
import java.util.stream.Collectors;

/** Adds help texts and labels to a page in the Prometheus text format 0.0.4. Pure. */
final class PrometheusPageDecorator {
  private static final String HELP = "# HELP ";
  private static final String LABELLED = ProcessLabels.METER.replace('.', '_') + "{";

  private PrometheusPageDecorator() {}

  /**
   * Returns the page with help texts and labels added.
   *
   * @param labels appended to the labels of each series
   */
  static String decorate(String page, List<Tag> labels) {
    String common =
        labels.stream().map(PrometheusPageDecorator::label).collect(Collectors.joining(","));
    StringBuilder completed = new StringBuilder();
    // Not lines(): a label may contain an unescaped carriage return.
    for (String line : page.split("\n", 0)) {
      if (line.startsWith(HELP)) {
        completed.append(withHelp(line));
      } else if (line.startsWith("#") || line.startsWith(LABELLED) || common.isEmpty()) {
        completed.append(line);
      } else {
        completed.append(labelled(line, common));
      }
      completed.append('\n');
    }
    return completed.toString();
  }

  /** A meter that has a description keeps it. */
  private static String withHelp(String line) {
    String rest = line.substring(HELP.length()).strip();
    return rest.contains(" ") ? line : HELP + rest + " " + MetricHelpTexts.of(rest);
  }

  private static String labelled(String sample, String common) {
    int value = sample.lastIndexOf(' ');
    String series = sample.substring(0, value);
    String open = series.endsWith("}") ? series.substring(0, value - 1) + "," : series + "{";
    return open + common + "}" + sample.substring(value);
  }

  private static String label(Tag tag) {
    String value = tag.getValue().replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
    return tag.getKey() + "=\"" + value + "\"";
  }
}
