package io.curvefs.admin.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.MetricValue;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.proto.ServerStatsReply;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The check of group 1, on servers 1, 2 and 3, at log index 100. */
class ClusterCheckTest {
  private static final long INDEX = 100;
  private static final ReplicaRepair EARLIER_REPAIR =
      ReplicaRepair.newBuilder().setGroup(1).setMillis(1).setProblem("last week").build();

  private final Map<Integer, ServerStatsReply> reports = new HashMap<>();
  private GroupCheck check = new GroupCheck(1, List.of(1, 2, 3));

  @BeforeEach
  void reportAnEarlierCheck() {
    for (int server = 1; server <= 3; server++) {
      report(server, server(INDEX - 1, replica(State.AGREES).setCheckIndex(7)));
    }
  }

  private static ReplicaIntegrity.Builder replica(State state) {
    return ReplicaIntegrity.newBuilder()
        .setGroup(1)
        .setState(state)
        .setCheckIndex(INDEX)
        .setDigest(5)
        .setRows(42);
  }

  private static ServerStatsReply.Builder appliedUpTo(long applied) {
    return ServerStatsReply.newBuilder()
        .addValues(
            MetricValue.newBuilder()
                .setName("curvefs.raft.applied.index{group=1}")
                .setValue((double) applied));
  }

  private static ServerStatsReply.Builder server(long applied, ReplicaIntegrity.Builder replica) {
    return appliedUpTo(applied).addIntegrity(replica).addRepairs(EARLIER_REPAIR);
  }

  private void report(int server, ServerStatsReply.Builder report) {
    reports.put(server, report.build());
    check.update(reports);
  }

  private void report(State... states) {
    check.started(INDEX);
    for (int i = 0; i < states.length; i++) {
      report(i + 1, server(INDEX, replica(states[i])));
    }
  }

  /** Returns for how many seconds the command waits if nothing changes. */
  private int waitSeconds() {
    return IntStream.range(0, 3600)
        .filter(seconds -> ClusterCheck.isOver(check.replicas(), Duration.ofSeconds(seconds)))
        .findFirst()
        .orElseThrow();
  }

  private ClusterCheckReport result() {
    return new ClusterCheckReport(List.of(check));
  }

  private void assertFails(String... words) {
    assertThat(result().hasPassed()).isFalse();
    assertThat(String.join("\n", result().lines())).contains(words).doesNotContain("no damage");
  }

  @Test
  void replicas_that_agree_pass_at_once_despite_an_earlier_repair() {
    report(State.AGREES, State.AGREES, State.AGREES);
    report(3, server(INDEX + 9, replica(State.AGREES).setCheckIndex(INDEX + 5)));

    assertThat(waitSeconds()).isZero();
    assertThat(result().hasPassed()).isTrue();
    assertThat(result().table().toString()).containsPattern("1 +3 +42 +ok");
    assertThat(result().lines()).containsExactly("no damage found in 3 replicas");
    assertThat(result().toJson()).containsEntry("passed", true).containsEntry("complete", true);
  }

  @Test
  void the_result_of_an_earlier_check_does_not_count() {
    report(State.AGREES, State.AGREES);

    assertThat(waitSeconds()).isEqualTo(60);
    assertFails("group 1 makes no progress on server 3");
  }

  @Test
  void reading_and_catching_up_are_progress_but_later_writes_are_not() {
    report(State.AGREES, State.AGREES);
    List<GroupCheck.Replica> behind = check.replicas();
    report(3, server(INDEX, replica(State.AGREES).setCheckIndex(7)));
    assertThat(check.replicas()).isNotEqualTo(behind);

    report(3, server(INDEX, replica(State.CHECKING)));
    List<GroupCheck.Replica> started = check.replicas();
    report(3, server(INDEX + 50, replica(State.CHECKING)));
    assertThat(check.replicas()).isEqualTo(started);
    report(3, server(INDEX + 50, replica(State.CHECKING).setDoneBytes(1)));
    assertThat(check.replicas()).isNotEqualTo(started);
  }

  @Test
  void a_damaged_replica_is_followed_through_its_repair_and_fails_the_check() {
    report(State.AGREES, State.AGREES);
    report(3, server(INDEX, replica(State.DAMAGED).setProblem("bad checksum")));
    assertThat(waitSeconds()).isEqualTo(10);
    assertFails("group 1 on server 3 is damaged (bad checksum)", "automatically", "Damaged data");

    ReplicaRepair repair =
        EARLIER_REPAIR.toBuilder().setMillis(2).setProblem("bad checksum").build();
    report(3, server(0, replica(State.UNCHECKED).setCheckIndex(0)).addRepairs(repair));
    assertThat(waitSeconds()).isEqualTo(60);
    assertFails("is being copied again");

    report(3, server(INDEX, replica(State.AGREES)).addRepairs(repair));
    assertThat(waitSeconds()).isZero();
    assertFails("group 1 on server 3 was damaged (bad checksum), and is repaired");
  }

  @Test
  void damage_that_needs_the_admin_is_not_waited_for() {
    report(State.AGREES, State.AGREES);
    report(3, server(0, replica(State.DAMAGED).setCheckIndex(0).setNeedsAdmin(true)));

    assertThat(waitSeconds()).isZero();
    assertFails("failed too often");
  }

  @Test
  void replicas_that_differ_or_cannot_compare_fail_after_a_wait_for_late_digests() {
    report(State.DIFFERS, State.DIFFERS, State.DIFFERS);
    assertThat(waitSeconds()).isEqualTo(10);
    assertFails("the replicas of group 1 differ");

    report(State.VERIFIED, State.VERIFIED, State.VERIFIED);
    assertThat(waitSeconds()).isEqualTo(10);
    assertFails("could not compare");
  }

  @Test
  void a_server_that_is_down_fails_the_check_unless_it_has_finished_or_left_the_group() {
    report(State.AGREES, State.AGREES, State.CHECKING);
    reports.keySet().removeAll(List.of(2, 3));
    check.update(reports);
    assertThat(waitSeconds()).isEqualTo(10);
    assertFails("server 3 does not respond");
    assertThat(result().lines()).noneMatch(line -> line.contains("sole"));

    check.retainMembers(List.of(1, 2, 4));
    assertThat(result().hasPassed()).isTrue();
  }

  @Test
  void a_sole_server_that_stops_responding_may_have_found_damage() {
    check = new GroupCheck(1, List.of(1));
    report(State.CHECKING);
    check.update(Map.of());

    assertFails("exits when it finds damage", "its log");
  }

  @Test
  void a_group_without_a_leader_fails_the_check() {
    check.failedToStart("no leader");
    check.update(reports);

    assertThat(waitSeconds()).isZero();
    assertFails("the check of group 1 did not start (no leader)");
  }
}
