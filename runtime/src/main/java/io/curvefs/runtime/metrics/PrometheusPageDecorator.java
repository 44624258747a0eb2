package io.curvefs.runtime.metrics;

import io.micrometer.core.instrument.Tag;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Adds help texts and labels to a page in the Prometheus text format 0.0.4. Pure. */
public final class PrometheusPageDecorator {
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

  /**
   * Merges the pages of several processes. As the format requires, each metric has one header,
   * followed by all its series.
   *
   * @param pages by the value that their series get for the label
   */
  public static String merge(String labelName, Map<String, String> pages) {
    Map<String, StringBuilder> metrics = new TreeMap<>();
    Set<String> headers = new HashSet<>();
    pages.forEach(
        (value, page) -> {
          String label = label(Tag.of(labelName, value));
          StringBuilder metric = new StringBuilder();
          for (String line : page.split("\n", 0)) {
            if (line.startsWith("# ")) {
              String[] words = line.split(" ", 4); // #, HELP or TYPE, the metric's name, the rest
              metric = metrics.computeIfAbsent(words[2], name -> new StringBuilder());
              if (headers.add(words[1] + words[2])) {
                metric.append(line).append('\n');
              }
            } else {
              metric.append(labelled(line, label)).append('\n');
            }
          }
        });
    return String.join("", metrics.values());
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
