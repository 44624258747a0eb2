package io.curvefs.objectstore.s3.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class SlowRequestAborterTest {
  private static final int BLOCK = 4 << 20;

  private long now;
  private int aborted;
  private final SlowRequestAborter stragglers =
      new SlowRequestAborter(Duration.ofMillis(500), () -> now);

  private SlowRequestAborter.InFlightRequest begin(int bytes) {
    long began = now;
    return stragglers.began(bytes, true, () -> began, () -> aborted++);
  }

  private void pass(long millis) {
    now += Duration.ofMillis(millis).toNanos();
    stragglers.abortOverdue();
  }

  private void complete(int count, int bytes, long millis) {
    for (int i = 0; i < count; i++) {
      SlowRequestAborter.InFlightRequest get = begin(bytes);
      pass(millis);
      stragglers.ended(get, true);
    }
  }

  @Test
  void gets_that_later_peers_have_overtaken_are_aborted_once() {
    complete(100, BLOCK, 70);
    begin(BLOCK);
    begin(BLOCK);
    complete(5, BLOCK, 70);
    assertThat(aborted).isZero();
    complete(30, BLOCK, 70);
    assertThat(aborted).isEqualTo(2);
  }

  @Test
  void nothing_is_aborted_on_a_slow_link() {
    complete(100, BLOCK, 9000);
    complete(100, BLOCK, 14_000);
    assertThat(aborted).isZero();
  }

  @Test
  void nothing_is_aborted_when_all_gets_become_slow_together() {
    complete(100, BLOCK, 70);
    List<SlowRequestAborter.InFlightRequest> gets = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      gets.add(begin(BLOCK));
    }
    pass(10_000);
    for (int i = 7; i >= 0; i--) {
      stragglers.ended(gets.get(i), true);
      pass(10);
    }
    assertThat(aborted).isZero();
  }

  @Test
  void an_upload_that_is_still_sending_is_not_aborted() {
    complete(100, BLOCK, 70);
    long stallsAt = now + Duration.ofSeconds(7).toNanos();
    stragglers.began(BLOCK, true, () -> Math.min(now, stallsAt), () -> aborted++);
    complete(100, BLOCK, 70);
    assertThat(aborted).isZero();
    pass(1000);
    assertThat(aborted).isOne();
  }

  @Test
  void an_outage_costs_one_abort_until_a_request_succeeds() {
    complete(100, BLOCK, 70);
    for (int i = 0; i < 3; i++) {
      SlowRequestAborter.InFlightRequest alone = begin(BLOCK);
      pass(20_000);
      stragglers.ended(alone, false);
    }
    assertThat(aborted).isOne();
    complete(1, BLOCK, 70);
    begin(BLOCK);
    pass(1000);
    assertThat(aborted).isEqualTo(2);
  }

  @Test
  void a_block_is_not_compared_with_small_ranges() {
    complete(100, 4096, 30);
    complete(1, BLOCK, 5000);
    assertThat(aborted).isZero();
  }

  @Test
  void a_reissued_get_is_not_aborted() {
    complete(100, BLOCK, 70);
    stragglers.began(BLOCK, false, () -> 0, () -> aborted++);
    complete(100, BLOCK, 70);
    assertThat(aborted).isZero();
  }

  @Test
  void at_most_one_get_in_twenty_is_aborted() {
    for (int i = 0; i < 200; i++) {
      begin(BLOCK);
      complete(1, BLOCK, 70);
    }
    pass(1000);
    assertThat(aborted).isEqualTo(10);
  }
}
