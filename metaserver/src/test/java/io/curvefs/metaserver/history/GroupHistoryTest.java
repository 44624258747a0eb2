package io.curvefs.metaserver.history;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.LogEntry;
import io.curvefs.slice.FormatVersion;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class GroupHistoryTest {
  private final AtomicLong ids = new AtomicLong();
  private int format = FormatVersion.CURRENT;

  /** A sole member. As in Raft, each term begins with an entry that is not applied. */
  private final class Member {
    final MemoryRows rows = new MemoryRows();
    final GroupHistory history = new GroupHistory(() -> format, ids::incrementAndGet);
    final LogEntryApplier<Boolean> applier = history.recording((entry, index, changes) -> true);
    final List<LogEntry> log = new ArrayList<>();
    long term;

    /** Starts a term after the given log. */
    Member(List<LogEntry> earlier) {
      earlier.forEach(this::append);
      elect();
    }

    void elect() {
      term++;
      log.add(null);
    }

    private void append(LogEntry entry) {
      log.add(entry);
      if (entry != null) {
        WriteSet changes = new WriteSet(rows);
        assertThat(applier.apply(entry, log.size(), changes)).isTrue();
        changes.put(RowKeys.appliedIndex(), ByteBuffer.allocate(8).putLong(log.size()).array());
        rows.write(changes);
      }
    }

    HistoryPosition commit() {
      append(applier.beforeProposal(LogEntry.getDefaultInstance(), term, rows));
      return history.position(1, term, rows);
    }

    boolean includes(HistoryPosition seen) {
      return history.includes(term, rows, seen);
    }
  }

  @Test
  void every_lost_position_stays_lost_however_the_log_grows_and_every_other_is_past() {
    Member first = new Member(List.of());
    List<HistoryPosition> seen = new ArrayList<>();
    for (int i = 0; i < 9; i++) {
      seen.add(first.commit());
      if (i % 3 == 2) {
        first.elect();
      }
    }
    for (int kept = 0; kept <= first.log.size(); kept++) {
      Member second = new Member(first.log.subList(0, kept));
      for (int step = 0; step < 15; step++) {
        for (HistoryPosition position : seen) {
          assertThat(second.includes(position)).isEqualTo(position.getIndex() <= kept);
        }
        assertThat(second.includes(second.commit())).isTrue();
      }
    }
  }

  @Test
  void only_the_first_entry_of_a_term_is_marked_and_none_for_the_previous_release() {
    format = FormatVersion.PREVIOUS;
    Member member = new Member(List.of());
    HistoryPosition before = member.commit();
    assertThat(member.rows.get(RowKeys.tenures())).isNull();

    format = FormatVersion.CURRENT;
    HistoryPosition marked = member.commit();
    HistoryPosition unmarked = member.commit();

    assertThat(member.log.subList(1, 4).stream().map(LogEntry::hasTenure))
        .containsExactly(false, true, false);
    assertThat(List.of(before, marked, unmarked)).allMatch(member::includes);
  }

  @Test
  void a_position_from_before_the_remembered_tenures_is_past() {
    Member member = new Member(List.of());
    HistoryPosition oldest = member.commit();
    for (int i = 0; i <= GroupHistory.TENURES_MAX; i++) {
      member.elect();
      assertThat(member.includes(member.commit())).isTrue();
      assertThat(member.includes(oldest)).isTrue();
    }
  }
}
