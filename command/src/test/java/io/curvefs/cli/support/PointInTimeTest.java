package io.curvefs.cli.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Instant;
import java.time.ZonedDateTime;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PointInTimeTest {
  private static final ZonedDateTime NOW =
      ZonedDateTime.parse("2026-03-10T12:00:00+01:00[Europe/Berlin]");

  @ParameterizedTest
  @CsvSource({
    "90s, 2026-03-10T10:58:30Z",
    "-10m, 2026-03-10T10:50:00Z",
    "10 min, 2026-03-10T10:50:00Z",
    "1h30m, 2026-03-10T09:30:00Z",
    "1.5h, 2026-03-10T09:30:00Z",
    "2 Hours  ago, 2026-03-10T09:00:00Z",
    "an hour ago, 2026-03-10T10:00:00Z",
    "1 week 2 days ago, 2026-03-01T11:00:00Z",
    "9:05, 2026-03-10T08:05:00Z",
    "23:50:10, 2026-03-09T22:50:10Z",
    "12am, 2026-03-09T23:00:00Z",
    "10:30 UTC, 2026-03-10T10:30:00Z",
    "today, 2026-03-09T23:00:00Z",
    "yesterday 2:30 PM, 2026-03-09T13:30:00Z",
    "2026-03-01, 2026-02-28T23:00:00Z",
    "2026/3/1 14:05, 2026-03-01T13:05:00Z",
    "2026-03-01 14:05:30, 2026-03-01T13:05:30Z",
    "2026-03-01T14:05:30.25Z, 2026-03-01T14:05:30.250Z",
    "2026-03-01 14:05:30 -0800, 2026-03-01T22:05:30Z",
    "2026-03-01T14:05:30+05:30, 2026-03-01T08:35:30Z",
    "@1772373930.5, 2026-03-01T14:05:30.500Z"
  })
  void reads_ages_dates_and_times_of_day(String text, String expected) {
    assertThat(PointInTime.parse("--since", text, NOW)).isEqualTo(Instant.parse(expected));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "10",
        "ago",
        "utc",
        "5 months",
        "10ms",
        "1h x",
        "25:00",
        "13pm",
        "2026-02-30",
        "03/01/2026"
      })
  void rejects_what_is_ambiguous_or_no_time(String text) {
    assertThatThrownBy(() -> PointInTime.parse("--since", text, NOW))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining("--since=" + text + " is not a time such as");
  }

  @Test
  void rejects_the_future() {
    assertThatThrownBy(() -> PointInTime.parse("--since", "today 13:00", NOW))
        .hasMessageContaining("is in the future: it is now 2026-03-10 12:00:00");
  }
}
