package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class MergeGraceTest {
  private static final FileKey FILE = new FileKey(1, new InodeId(7));
  private static final SessionId SESSION = new SessionId(2);

  private final SessionOpenInodeTracker opens = new SessionOpenInodeTracker(List.of());
  private long now;
  private final MergeGrace grace = new MergeGrace(opens, 5, () -> now);

  @BeforeEach
  void overwrite() {
    opens.open(FILE, SESSION, 1);
    grace.beforeOverwrite(FILE, 10);
  }

  @Test
  void garbage_stays_for_a_bounded_time_although_the_overwrites_continue() {
    assertThat(grace.keeps(FILE, 10)).isFalse();
    now += Duration.ofSeconds(59).toNanos();
    grace.beforeOverwrite(FILE, 20);
    assertThat(grace.keeps(FILE, 11)).isTrue();
    now += Duration.ofSeconds(1).toNanos();
    assertThat(grace.keeps(FILE, 11)).isFalse();
    assertThat(grace.keeps(FILE, 21)).isTrue();
  }

  @Test
  void a_new_leader_keeps_the_earlier_garbage_of_open_files_for_one_period() {
    FileKey closed = new FileKey(1, new InodeId(8));
    opens.markUnreported(SESSION);
    assertThat(grace.keeps(closed, 5)).isTrue();
    opens.report(SESSION, Map.of(FILE, 1L), 1);
    now += Duration.ofSeconds(29).toNanos();
    assertThat(grace.keeps(closed, 5)).isFalse();
    assertThat(grace.keeps(FILE, 5)).isTrue();
    now += Duration.ofSeconds(1).toNanos();
    assertThat(grace.keeps(FILE, 5)).isFalse();
  }

  @Test
  void a_file_counts_as_shared_until_the_other_sessions_have_reported() {
    SessionId other = new SessionId(3);
    opens.markUnreported(SESSION);
    assertThat(opens.mayBeOpenByOthers(FILE, SESSION)).isFalse();
    opens.markUnreported(other);
    assertThat(opens.mayBeOpenByOthers(FILE, SESSION)).isTrue();
    opens.report(other, Map.of(), 0);
    assertThat(opens.mayBeOpenByOthers(FILE, SESSION)).isFalse();
  }

  @Test
  void garbage_of_a_closed_file_does_not_stay() {
    opens.close(FILE, SESSION, 1);
    assertThat(grace.keeps(FILE, 11)).isFalse();
  }
}
