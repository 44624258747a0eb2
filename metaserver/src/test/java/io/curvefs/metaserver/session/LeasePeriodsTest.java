package io.curvefs.metaserver.session;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LeasePeriodsTest {
  @Test
  void the_defaults_are_the_periods_that_released_servers_assume() {
    assertThat(LeasePeriods.DEFAULT)
        .isEqualTo(new LeasePeriods(ofSeconds(20), ofSeconds(10), ofSeconds(3)));
    assertThat(LeasePeriods.DEFAULT.pollMillisMax()).isEqualTo(2000);
  }

  @ParameterizedTest
  @CsvSource({
    "20001, 5000, 1, --session-lease-millis must be 5000 to 20000",
    "4999, 5000, 1, --session-lease-millis must be 5000 to 20000",
    "5000, 10001, 1, --metadata-lease-millis must be 5000 to 10000",
    "5000, 4999, 1, --metadata-lease-millis must be 5000 to 10000",
    "5000, 5000, 0, --lease-cooldown-millis must be 1 to 3000"
  })
  void a_period_out_of_range_is_rejected(int session, int metadata, int cooldown, String message) {
    assertThatThrownBy(
            () -> new LeasePeriods(ofMillis(session), ofMillis(metadata), ofMillis(cooldown)))
        .hasMessageStartingWith(message);
  }
}
