package io.curvefs.e2e.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * docs/alerts.yml, as Prometheus' own tool judges it. {@link MetricsTest} looks for its metrics.
 */
@Timeout(300)
@Tag("extended")
class AlertRulesTest {
  static final Path RULES = Checkout.HOME.resolve("docs/alerts.yml");

  private static final Path CASES =
      Checkout.HOME.resolve("end-to-end/src/test/resources/alerts-test.yml");

  /** What promtool says; it must be content. */
  static String promtool(String arguments) {
    assertThat(Shell.tryBash(Checkout.HOME, "command -v promtool").exit())
        .as("these tests need promtool: run bin/install-packages test")
        .isZero();
    return Shell.bash(Checkout.HOME, "promtool " + arguments + " 2>&1");
  }

  private static List<String> alerts() throws IOException {
    return Pattern.compile("- alert: (\\w+)")
        .matcher(Files.readString(RULES))
        .results()
        .map(alert -> alert.group(1))
        .toList();
  }

  @Test
  void prometheus_takes_the_rules() throws IOException {
    assertThat(promtool("check rules " + RULES)).contains(alerts().size() + " rules found");
  }

  @Test
  void each_rule_fires_when_it_should_and_not_in_the_cases_that_look_alike() throws IOException {
    assertThat(promtool("test rules " + CASES)).contains("SUCCESS");
    assertThat(Files.readString(CASES))
        .contains(alerts().stream().map(alert -> "alertname: " + alert + "\n").toList());
  }

  @Test
  void each_rule_is_documented() throws IOException {
    assertThat(Checkout.HOME.resolve("docs/reference/metrics.md"))
        .content()
        .contains(alerts().stream().map(alert -> "| `" + alert + "` |").toList());
  }
}
