package io.curvefs.client.file.cached;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.readahead.ReadAheadPlanner;
import io.curvefs.cache.readahead.ReadAheadPlanner.ReadAheadLimits;
import io.curvefs.cache.readahead.ReadPattern;
import org.junit.jupiter.api.Test;

class StreamCreditTest {
  private final StreamCredit credit = new StreamCredit();

  private ReadPattern firstRead(int bytes) {
    return new ReadAheadPlanner(credit)
        .onRead(0, bytes, 1L << 30, new ReadAheadLimits(0, 0, 0, 0), 0)
        .pattern();
  }

  @Test
  void files_that_stay_open_exhaust_the_credit() {
    for (int file = 0; file < StreamCredit.BLOCKS_MAX; file++) {
      assertThat(firstRead(256 << 10)).isEqualTo(ReadPattern.SHORT_RUN);
    }
    assertThat(firstRead(256 << 10)).isEqualTo(ReadPattern.RANDOM);
  }

  @Test
  void the_first_fault_of_a_mapping_needs_no_credit() {
    credit.onHeader();
    assertThat(firstRead(256 << 10)).isEqualTo(ReadPattern.RANDOM);
    assertThat(firstRead(512 << 10)).isEqualTo(ReadPattern.SHORT_RUN);
  }
}
