package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SliceIdGeneratorTest {
  private static final SessionId SESSION = new SessionId(9);
  private static final long MICROS = 1_790_000_000_000_000L;

  private static Set<SliceId> some(long first) throws ErrorCodeException {
    SliceIdGenerator ids = new SliceIdGenerator(cycle -> SESSION, first, MountState.inMemory());
    Set<SliceId> some = new HashSet<>();
    for (int i = 0; i < 1_000; i++) {
      assertThat(some.add(ids.next())).isTrue();
    }
    return some;
  }

  @Test
  void a_session_whose_number_comes_again_a_second_later_makes_others() throws ErrorCodeException {
    assertThat(some(MICROS)).doesNotContainAnyElementsOf(some(MICROS + 1_000_000));
  }

  @Test
  void a_range_never_wraps_around_or_overlaps_the_next() throws ErrorCodeException {
    SliceIdGenerator ids =
        new SliceIdGenerator(cycle -> SESSION, 0xFFFF_FFFFL - 15, MountState.inMemory());
    assertThat(ids.next(10)).isEqualTo(SliceId.of(SESSION, 0xFFFF_FFFFL - 14));
    assertThat(ids.next(10)).isEqualTo(SliceId.of(SESSION, 6));
    assertThat(ids.next()).isEqualTo(SliceId.of(SESSION, 16));
  }

  @Test
  void successors_repeat_no_id_even_if_the_clock_went_back() throws ErrorCodeException {
    MountState state = MountState.inMemory();
    Set<SliceId> all = new HashSet<>();
    for (int worker = 0; worker < 3; worker++) {
      SliceIdGenerator ids = new SliceIdGenerator(cycle -> SESSION, MICROS - worker, state);
      for (int i = 0; i < 100; i++) {
        assertThat(all.add(ids.next())).isTrue();
      }
      state = state.afterCrash();
    }
  }

  @Test
  void all_are_of_the_session_wherever_the_counter_begins() throws ErrorCodeException {
    assertThat(some(0xFFFF_FFFFL - 500)).allMatch(id -> id.value() >>> 32 == SESSION.value());
  }
}
