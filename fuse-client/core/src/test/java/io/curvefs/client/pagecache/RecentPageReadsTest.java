package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RecentPageReadsTest {
  private static final long WRITE = 100_000;
  private static final long PAGE = 4096;

  private final RecentPageReads reads = new RecentPageReads();

  @ParameterizedTest
  @ValueSource(longs = {0, WRITE + 2})
  void an_overtaking_read_is_found_behind_any_number_of_other_reads(long firstOther) {
    reads.add(WRITE + 1, 0, PAGE, 0);
    for (int i = 0; i < 10_000; i++) {
      reads.add(firstOther + i, PAGE, PAGE, 0);
    }
    assertThat(reads.haveOvertaken(WRITE, 10, 10)).isTrue();
  }

  @Test
  void earlier_reads_and_reads_of_other_pages_do_not_count() {
    for (int i = 0; i < 10_000; i++) {
      reads.add(i, PAGE, PAGE, 0);
    }
    reads.add(WRITE + 1, 0, PAGE, 0);
    reads.add(WRITE + 2, 2 * PAGE, PAGE, 0);
    assertThat(reads.haveOvertaken(WRITE, PAGE, PAGE)).isFalse();
  }
}
