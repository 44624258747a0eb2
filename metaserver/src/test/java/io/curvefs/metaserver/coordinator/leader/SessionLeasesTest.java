package io.curvefs.metaserver.coordinator.leader;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.SessionId;
import io.curvefs.runtime.time.ProgressClock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class SessionLeasesTest {
  private static final SessionId ONE = new SessionId(1);
  private static final SessionId OTHER = new SessionId(2);

  private final AtomicLong nanos = new AtomicLong();
  private final SessionLeases leases =
      new SessionLeases(Duration.ofSeconds(20), nanos::get, List.of(ONE, OTHER));

  private List<SessionId> expiredAfter(int seconds) {
    nanos.addAndGet(Duration.ofSeconds(seconds).toNanos());
    return leases.expired();
  }

  @Test
  void who_is_silent_for_longer_than_the_lease_has_expired() {
    for (int second = 0; second < 20; second++) {
      assertThat(expiredAfter(1)).isEmpty();
      leases.renew(OTHER);
    }
    assertThat(expiredAfter(1)).containsExactly(ONE);
  }

  @Test
  void who_is_heard_of_while_others_are_closed_keeps_the_session() {
    assertThat(expiredAfter(9)).isEmpty();
    assertThat(expiredAfter(9)).isEmpty();
    assertThat(expiredAfter(3)).containsExactlyInAnyOrder(ONE, OTHER);
    assertThat(leases.renew(ONE)).isTrue();

    assertThat(leases.expire(ONE)).isFalse();
    assertThat(leases.expire(OTHER)).isTrue();
  }

  @Test
  void a_session_that_is_being_closed_is_not_renewed_and_stays_expired_until_it_is_closed() {
    assertThat(expiredAfter(9)).isEmpty();
    assertThat(expiredAfter(9)).isEmpty();
    assertThat(expiredAfter(3)).contains(ONE);
    assertThat(leases.expire(ONE)).isTrue();

    assertThat(leases.renew(ONE)).isFalse();
    assertThat(expiredAfter(1)).contains(ONE);
    leases.end(ONE);
    assertThat(leases.renew(ONE)).isFalse();
    assertThat(expiredAfter(1)).doesNotContain(ONE);
  }

  @Test
  void time_in_which_the_server_reads_no_requests_does_not_count() {
    ProgressClock clock = new ProgressClock(nanos::get);
    SessionLeases starved = new SessionLeases(Duration.ofSeconds(20), clock::nanos, List.of(ONE));
    for (int second = 1; second <= 60; second++) {
      nanos.addAndGet(Duration.ofSeconds(1).toNanos());
      assertThat(starved.expired()).isEmpty();
    }

    for (int second = 1; second <= 20; second++) {
      clock.recordProgress();
      nanos.addAndGet(Duration.ofSeconds(1).toNanos());
      assertThat(starved.expired()).hasSize(second < 20 ? 0 : 1);
    }
  }

  @Test
  void a_shortened_lease_applies_only_to_the_sessions_of_this_term() {
    SessionLeases shortened = new SessionLeases(Duration.ofSeconds(5), nanos::get, List.of(ONE));
    shortened.begin(OTHER);
    for (int second = 1; second <= 21; second++) {
      nanos.addAndGet(Duration.ofSeconds(1).toNanos());
      assertThat(shortened.expired().contains(OTHER)).isEqualTo(second > 5);
      assertThat(shortened.expired().contains(ONE)).isEqualTo(second > 20);
    }
  }
}
