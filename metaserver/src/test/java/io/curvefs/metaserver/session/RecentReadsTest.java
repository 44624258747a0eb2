package io.curvefs.metaserver.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class RecentReadsTest {
  private static final int FILE_SYSTEM = 1;

  @RegisterExtension final InSimulation simulation = new InSimulation();

  private final Scheduler scheduler = simulation.simulation().driver();
  private final InodeLeaseTable leases =
      new InodeLeaseTable(
          1,
          LeasePeriods.DEFAULT,
          List.of(),
          scheduler::nanoTime,
          session -> {},
          new RecallCounters());
  private final RecentReads reads = new RecentReads(1, leases, scheduler);

  private KeepOpenReply poll(int session, long received, boolean isNewLease) {
    KeepOpenRequest.Builder poll = KeepOpenRequest.newBuilder().setReceivedReads(received);
    poll.getTargetBuilder().setFileSystem(FILE_SYSTEM).setSession(session);
    KeepOpenReply.Builder reply = KeepOpenReply.newBuilder();
    reads.addTo(reply, poll.build(), isNewLease);
    return reply.build();
  }

  @Test
  void a_holder_gets_the_reads_of_its_own_files_until_it_confirms_them_or_learns_of_the_gap() {
    scheduler.pause(Duration.ofSeconds(5));
    long lease = leases.renew(new SessionId(1)).lease();
    leases.renew(new SessionId(2));
    assertThat(leases.lease(lease, leases.readTimestamp(), FILE_SYSTEM, List.of(new InodeId(7))))
        .isEmpty();
    Timestamp time = scheduler.now();
    reads.add(FILE_SYSTEM, time, List.of(7L, 8L));
    scheduler.pause(Duration.ofSeconds(2));

    KeepOpenReply first = poll(1, 0, false);
    assertThat(first.getReadsList()).containsExactly(AccessTimes.encode(time, List.of(7L)));
    assertThat(first.getHasMissedReads()).isFalse();
    assertThat(poll(1, 0, false)).as("after a lost response").isEqualTo(first);
    assertThat(poll(1, first.getReadsNumber(), false).getReadsList()).isEmpty();
    assertThat(poll(2, 0, false).getReadsList()).isEmpty();
    assertThat(leases.pendingRecalls(new SessionId(1)).inodes()).isEmpty();

    scheduler.pause(Duration.ofMinutes(1));
    assertThat(poll(1, 0, false).getHasMissedReads()).isTrue();
    assertThat(poll(1, first.getReadsNumber(), false).getHasMissedReads()).isFalse();
    assertThat(poll(2, 0, true).getHasMissedReads()).isFalse();
  }
}
