package io.curvefs.runtime.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class MetricHelpTextsTest {
  private static final Pattern ROW =
      Pattern.compile("(?m)^\\| `([a-z0-9.]+)[^`]*` \\| (?:counter|gauge|timer) \\| (.*) \\|$");

  @Test
  void the_reference_describes_each_metric_with_its_help_text() throws IOException {
    List<MatchResult> rows =
        ROW.matcher(Files.readString(Path.of("../docs/reference/metrics.md"))).results().toList();

    assertThat(rows).hasSizeGreaterThan(100);
    for (MatchResult row : rows) {
      String help = MetricHelpTexts.of(row.group(1).replace('.', '_'));
      assertThat(help).as(row.group(1)).isNotEmpty();
      assertThat(row.group(2)).as(row.group(1)).startsWith(help);
    }
  }
}
