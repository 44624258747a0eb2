package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Discard;
import io.curvefs.space.BlockRange;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class BlockDiscardDispatcherTest {
  private static final int FILE_SYSTEM = 3;
  private static final Duration QUARANTINE = Duration.ofSeconds(30);
  private static final SessionId ONE = new SessionId(1);
  private static final SessionId OTHER = new SessionId(2);
  private static final ByteString ROW = ByteString.copyFromUtf8("row");

  private final AtomicLong nanos = new AtomicLong();
  private final BlockDiscardDispatcher offers = new BlockDiscardDispatcher(nanos::get);

  private boolean mayRelease() {
    return offers.mayRelease(FILE_SYSTEM, ROW, new BlockRange((1L << 48) + 5, 6), QUARANTINE);
  }

  private List<Discard> hand(SessionId session) {
    return offers.handOut(FILE_SYSTEM, session, 10);
  }

  private void pass(int seconds) {
    nanos.addAndGet(Duration.ofSeconds(seconds).toNanos());
  }

  @Test
  void a_row_is_handed_to_one_mount_once_and_released_when_that_is_done() {
    assertThat(mayRelease()).isFalse();
    assertThat(hand(OTHER)).hasSize(1).allMatch(one -> one.getRange().getCount() == 6);
    assertThat(hand(ONE)).isEmpty();
    offers.done(ONE, List.of(ROW)); // was not handed it
    assertThat(mayRelease()).isFalse();
    offers.done(OTHER, List.of(ROW));
    assertThat(mayRelease()).isTrue();
  }

  @Test
  void a_row_that_nobody_comes_for_waits_15_seconds() {
    assertThat(mayRelease()).isFalse();
    pass(15);
    assertThat(mayRelease()).isFalse();
    pass(1);
    assertThat(mayRelease()).isTrue();
    assertThat(hand(ONE)).isEmpty();
  }

  @Test
  void a_row_whose_turn_has_not_come_waits_longer_but_not_for_ever() {
    assertThat(mayRelease()).isFalse();
    for (int seconds = 0; seconds < 180; seconds += 15) {
      assertThat(mayRelease()).as("after %d s", seconds).isFalse();
      assertThat(offers.handOut(FILE_SYSTEM, ONE, 0)).isEmpty();
      pass(15);
    }
    pass(1);
    assertThat(mayRelease()).isTrue();
  }

  @Test
  void while_nobody_asks_nothing_waits_any_more() {
    assertThat(mayRelease()).isFalse();
    pass(16);
    assertThat(mayRelease()).isTrue();
    offers.released();
    assertThat(mayRelease()).as("another one").isTrue();
    offers.released();
    hand(ONE);
    assertThat(mayRelease()).as("somebody is there now").isFalse();
  }

  @Test
  void who_mounts_a_file_system_next_is_offered_what_others_have_left() {
    mayRelease();
    hand(ONE);
    pass(29);
    offers.onUnmounted(FILE_SYSTEM, QUARANTINE);
    assertThat(hand(OTHER)).as("somebody may still be discarding it").isEmpty();
    pass(2);
    offers.onUnmounted(FILE_SYSTEM, QUARANTINE);
    pass(3600);
    assertThat(mayRelease()).isFalse();
    assertThat(hand(OTHER)).hasSize(1);
  }

  @Test
  void a_row_that_was_handed_out_stays_for_a_whole_quarantine() {
    mayRelease();
    pass(10);
    assertThat(hand(ONE)).hasSize(1);
    pass(30);
    assertThat(mayRelease()).isFalse();
    pass(1);
    assertThat(mayRelease()).isTrue();
    offers.done(ONE, List.of(ROW)); // late: nothing happens
  }

  @Test
  void a_row_whose_release_is_under_way_is_handed_to_nobody() {
    mayRelease();
    pass(16);
    assertThat(mayRelease()).isTrue();
    assertThat(hand(ONE)).isEmpty();
    assertThat(mayRelease()).as("asked again, as nobody knows what became of it").isTrue();
    assertThat(hand(ONE)).isEmpty();
    offers.released();
    assertThat(mayRelease()).as("it is still there").isFalse();
    assertThat(hand(ONE)).hasSize(1);
  }
}
