package io.curvefs.runtime.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class PrometheusPageDecoratorTest {
  @Test
  void merged_pages_have_one_header_for_each_metric_followed_by_all_its_series() {
    String page =
        """
        # HELP a Some text.
        # TYPE a summary
        a_count{op="x y"} 1
        # TYPE b gauge
        b 2.0
        """;
    assertThat(
            PrometheusPageDecorator.merge("volume", new TreeMap<>(Map.of("v", page, "w\"", page))))
        .isEqualTo(
            """
            # HELP a Some text.
            # TYPE a summary
            a_count{op="x y",volume="v"} 1
            a_count{op="x y",volume="w\\""} 1
            # TYPE b gauge
            b{volume="v"} 2.0
            b{volume="w\\""} 2.0
            """);
  }
}
