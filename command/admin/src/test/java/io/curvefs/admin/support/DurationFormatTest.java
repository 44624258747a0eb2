package io.curvefs.admin.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class DurationFormatTest {
  @ParameterizedTest
  @ValueSource(strings = {"1s", "90s", "30m", "12h", "7d", "3653d"})
  void what_is_written_is_read_back(String text) {
    assertThat(DurationFormat.text(DurationFormat.seconds("--trash", text))).isEqualTo(text);
  }

  @Test
  void off_is_no_time_where_it_is_allowed() {
    assertThat(DurationFormat.secondsOrOff("--trash", "off")).isZero();
    assertThat(DurationFormat.secondsOrOff("--trash", "2d")).isEqualTo(2 * 86_400);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "d", "7", "0d", "-1d", "1w", "1.5d", "3654d", "9999999999s", "off"})
  void what_is_no_span_of_time_is_refused_naming_the_option(String text) {
    assertThatThrownBy(() -> DurationFormat.seconds("--older-than", text))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining("--older-than=" + text);
  }

  @ParameterizedTest
  @CsvSource({"0,0s", "119,119s", "120,2m", "7199,119m", "7200,2h", "172799,47h", "172800,2d"})
  void about_how_long_something_took(int seconds, String text) {
    assertThat(DurationFormat.approximate(Duration.ofSeconds(seconds))).isEqualTo(text);
  }
}
