package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SessionOpenInodeTrackerTest {
  private static final SessionOpenInodeTracker.FileKey FILE =
      new SessionOpenInodeTracker.FileKey(1, new InodeId(7));
  private static final SessionId ONE = new SessionId(1);
  private static final SessionId TWO = new SessionId(2);

  private final SessionOpenInodeTracker opens = new SessionOpenInodeTracker(List.of());

  @Test
  void a_file_stays_open_until_the_last_session_has_closed_it() {
    opens.open(FILE, ONE, 1);
    opens.open(FILE, TWO, 1);
    opens.open(FILE, TWO, 2);
    opens.close(FILE, ONE, 1);
    opens.removeSession(ONE);
    assertThat(opens.isOpen(FILE)).isTrue();
    opens.removeSession(TWO);
    assertThat(opens.size()).isZero();
  }

  @Test
  void a_file_cannot_be_opened_until_every_change_that_has_shut_it_has_ended() {
    assertThat(opens.tryBlockOpens(FILE)).isTrue();
    assertThat(opens.tryBlockOpens(FILE)).isTrue();
    opens.unblockOpens(FILE);
    assertThat(opens.open(FILE, ONE, 1)).isFalse();
    opens.unblockOpens(FILE);
    assertThat(opens.open(FILE, ONE, 1)).isTrue();
    assertThat(opens.tryBlockOpens(FILE)).isFalse();
  }

  @Test
  void a_retained_file_waits_for_every_mount_that_it_was_retained_for() {
    SessionId stalledBeforeTheRemoval = new SessionId(3);
    for (SessionId stalled : List.of(ONE, TWO)) {
      opens.open(FILE, stalled, 1);
      opens.retain(stalled, file -> true, 0);
      opens.retain(stalled, file -> true, 0); // a repeated notification
      opens.removeSession(stalled);
    }

    for (SessionId ended : List.of(stalledBeforeTheRemoval, TWO, TWO, ONE)) {
      assertThat(opens.isOpen(FILE)).isTrue();
      opens.onMountReturned(ended, Set.of(FILE));
    }
    assertThat(opens.isOpen(FILE)).isFalse();
  }

  @Test
  void a_close_does_not_undo_a_later_open() {
    opens.open(FILE, ONE, 2);
    opens.close(FILE, ONE, 1);
    assertThat(opens.mayBeOpen(FILE)).isTrue();
    opens.close(FILE, ONE, 2);
    assertThat(opens.mayBeOpen(FILE)).isFalse();
  }

  @Test
  void any_file_may_be_open_until_every_earlier_session_has_reported() {
    SessionOpenInodeTracker later = new SessionOpenInodeTracker(List.of(ONE, TWO));
    later.report(ONE, Map.of(), 5);
    assertThat(later.mayBeOpen(FILE)).isTrue();
    later.removeSession(TWO);
    assertThat(later.mayBeOpen(FILE)).isFalse();
  }

  @Test
  void a_report_leaves_the_opens_that_came_after_it_was_made() {
    opens.open(FILE, ONE, 6);
    opens.report(ONE, Map.of(), 5);
    assertThat(opens.isOpenBy(FILE, ONE)).isTrue();
    opens.report(ONE, Map.of(), 6);
    assertThat(opens.isOpenBy(FILE, ONE)).isFalse();
  }
}
