package io.curvefs.tools.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.control.activity.JobKey;
import io.curvefs.client.control.activity.TierUsage;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.tools.doctor.DoctorReport.Interval;
import io.curvefs.tools.page.ChartAxis;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class DoctorPageTest {
  private static final Map<ServiceTier, TierUsage> TIERS =
      Map.of(
          ServiceTier.DISK, new TierUsage(100, 20 << 20, 0.1),
          ServiceTier.STORE, new TierUsage(10, 80 << 20, 1));

  private static String page(String text, Interval... intervals) {
    return DoctorPage.render(
        new DoctorReport(
            text,
            Instant.EPOCH,
            4,
            text,
            DoctorReport.Verdict.STORAGE_BOUND,
            text,
            List.of(new DoctorReport.Finding(text, text, text, text)),
            TIERS,
            List.of(new DoctorReport.Job(new JobKey(7, text, text, 0), 1, 0.5, TIERS)),
            List.of(intervals),
            List.of(text)));
  }

  private static List<String> labels(ChartAxis axis) {
    return axis.ticks().stream().map(axis.label()::apply).toList();
  }

  @Test
  void every_string_of_the_report_stays_text() {
    String page = page("<img>: curvefs <img>&lt;%s$1 图😀\n" + (char) 0xDCFF + (char) 0x202E);

    assertThat(page)
        .doesNotContain("<img")
        .contains("\"command\">curvefs &lt;img&gt;&amp;lt;%s$1 图😀" + "&#xFFFD;".repeat(3));
    assertThat(StandardCharsets.UTF_8.newEncoder().canEncode(page)).isTrue();
  }

  @Test
  void charts_stack_the_rates_of_unequal_intervals_and_leave_gaps() {
    String page =
        page(
            "",
            new Interval(0, 1, TIERS, 4),
            new Interval(1, 1, Map.of(), 0),
            new Interval(2, 2, TIERS, 1));

    assertThat(page)
        .contains(
            "y=\"0.00%\" dy=\"4\">100 MiB/s<",
            "area disk\" d=\"M0.00 100.00V80.00H25.00V100.00ZM50.00 100.00V90.00H100.00V100.00Z\"",
            "area store\" d=\"M0.00 80.00V0.00H25.00V80.00ZM50.00 90.00V50.00H100.00V90.00Z\"",
            "y=\"0.00%\" dy=\"4\">100 ms<",
            "line store\" d=\"M0.00 0.00H25.00M50.00 0.00H100.00\"",
            "area requests\" d=\"M0.00 100.00V0.00H25.00V100.00ZM50.00 100.00V75.00H100.00V100.00Z\"");
  }

  @Test
  void an_idle_mount_has_empty_charts() {
    assertThat(page("", new Interval(0, 0.01, Map.of(), 0)))
        .contains("Requests in flight")
        .doesNotContain("NaN", "Infinity", "d=\"M");
  }

  @Test
  void axes_have_round_ticks_with_units() {
    assertThat(labels(ChartAxis.elapsed(0.7))).containsExactly("0 s", "0.2 s", "0.4 s", "0.6 s");
    assertThat(labels(ChartAxis.elapsed(31 * 86_400)))
        .containsExactly("0 d", "10 d", "20 d", "30 d");
    assertThat(labels(ChartAxis.bytesPerSecond(12e9))).endsWith("10 GiB/s", "15 GiB/s");
    assertThat(labels(ChartAxis.latency(0, 0.002)))
        .containsExactly("1 µs", "10 µs", "100 µs", "1 ms", "10 ms");
  }
}
