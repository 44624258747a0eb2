package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.InsertEntries;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.ReplaceDentry;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RemovedNameDeadlinesTest {
  private static final int FILE_SYSTEM = 1;
  private static final ByteString NAME = ByteString.copyFromUtf8("name");
  private static final SessionId FIRST = new SessionId(1);
  private static final SessionId SECOND = new SessionId(2);

  private final AtomicLong now = new AtomicLong();
  private final RemovedNameDeadlines deadlines = new RemovedNameDeadlines(now::get, session -> {});

  @Test
  void competing_removals_do_not_wait_for_each_other() {
    deadlines.add(FIRST, FILE_SYSTEM, remove(7), 2000);
    deadlines.add(SECOND, FILE_SYSTEM, remove(7), 1000);
    assertThat(millisLeft(FIRST, remove(7))).isZero();
    assertThat(millisLeft(SECOND, remove(7))).isZero();
    assertThat(millisLeft(FIRST, createBatch())).isEqualTo(1000);
    assertThat(millisLeft(SECOND, createBatch())).isEqualTo(2000);
  }

  @Test
  void removing_the_successor_of_a_replaced_inode_waits() {
    ReplaceDentry.Builder replace =
        ReplaceDentry.newBuilder().setParent(1).setName(NAME).setOldChild(7).setChild(8);
    deadlines.add(
        FIRST, FILE_SYSTEM, List.of(Effect.newBuilder().setReplaceDentry(replace).build()), 2000);
    deadlines.add(SECOND, FILE_SYSTEM, remove(8), 1000);
    assertThat(millisLeft(SECOND, remove(8))).isEqualTo(2000);
    now.addAndGet(TimeUnit.SECONDS.toNanos(2));
    assertThat(millisLeft(SECOND, remove(8))).isZero();
  }

  @Test
  void a_report_to_a_new_leader_delays_only_other_sessions_changes_to_names() {
    deadlines.addForAllNames(FIRST, 500);
    assertThat(millisLeft(SECOND, createBatch())).isEqualTo(500);
    assertThat(millisLeft(FIRST, createBatch())).isZero();
    assertThat(millisLeft(SECOND, List.of(Effect.getDefaultInstance()))).isZero();
  }

  private long millisLeft(SessionId changer, List<Effect> effects) {
    return TimeUnit.NANOSECONDS.toMillis(deadlines.nanosLeft(FILE_SYSTEM, effects, changer));
  }

  private static List<Effect> remove(long child) {
    RemoveDentry.Builder remove =
        RemoveDentry.newBuilder().setParent(1).setName(NAME).setChild(child);
    return List.of(Effect.newBuilder().setRemoveDentry(remove).build());
  }

  private static List<Effect> createBatch() {
    InsertEntries.Builder insert =
        InsertEntries.newBuilder().setParent(1).addEntries(NewEntry.newBuilder().setName(NAME));
    return List.of(Effect.newBuilder().setInsertEntries(insert).build());
  }
}
