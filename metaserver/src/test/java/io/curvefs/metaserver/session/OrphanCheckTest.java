package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class OrphanCheckTest {
  @Test
  void an_open_that_arrives_after_its_close_does_not_keep_an_unlinked_file() {
    SessionOpenInodeTracker opens = new SessionOpenInodeTracker(List.of());
    SessionId late = new SessionId(1);
    SessionId other = new SessionId(2);
    FileKey orphan = new FileKey(1, new InodeId(7));
    opens.open(new FileKey(1, new InodeId(8)), other, 1);
    opens.close(orphan, late, 49);
    opens.open(orphan, late, 49);

    opens.checkOrphan(orphan, 0);
    opens.checkOrphan(orphan, TimeUnit.MINUTES.toNanos(4));
    assertThat(opens.needsReport(late)).isFalse();
    opens.checkOrphan(orphan, TimeUnit.MINUTES.toNanos(5));
    assertThat(List.of(late, other)).filteredOn(opens::needsReport).containsExactly(late);

    opens.report(late, Map.of(), 49);
    assertThat(opens.mayBeOpen(orphan)).isFalse();
    assertThat(opens.needsReport(late)).isFalse();
  }

  @Test
  void a_delayed_report_for_an_orphan_does_not_cover_a_lease_that_has_lapsed_since() {
    SessionOpenInodeTracker opens = new SessionOpenInodeTracker(List.of());
    SessionId session = new SessionId(1);
    FileKey orphan = new FileKey(1, new InodeId(7));
    opens.open(orphan, session, 1);
    opens.checkOrphan(orphan, 0);
    opens.checkOrphan(orphan, TimeUnit.MINUTES.toNanos(5));
    opens.markUnreported(session);

    opens.report(session, Map.of(), 1);
    assertThat(opens.isReported(session)).isFalse();
    opens.report(session, Map.of(), 2);
    assertThat(opens.isReported(session)).isTrue();
  }
}
