package io.curvefs.admin.cluster;

import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.proto.ServerStatsReply;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * What one metaserver reports about the checks and repairs of its replicas.
 *
 * @param replicas empty if the server is down or has no replica
 * @param repairs those of the last seven days, oldest first
 */
record ReportedIntegrity(List<ReplicaIntegrity> replicas, List<ReplicaRepair> repairs) {
  static final ReportedIntegrity NONE = new ReportedIntegrity(List.of(), List.of());

  ReportedIntegrity {
    replicas = replicas.stream().sorted(Comparator.comparing(ReplicaIntegrity::getGroup)).toList();
    repairs = List.copyOf(repairs);
  }

  static ReportedIntegrity of(ServerStatsReply reply) {
    return new ReportedIntegrity(reply.getIntegrityList(), reply.getRepairsList());
  }

  List<ReplicaIntegrity> damaged() {
    return inState(ReplicaIntegrity.State.DAMAGED);
  }

  /** Whether a replica is damaged, and therefore stopped. */
  boolean isDamaged(int group) {
    return damaged().stream()
        .anyMatch(replica -> replica.getGroup() == group && !replica.getServing());
  }

  List<Integer> differingGroups() {
    return replicas.stream()
        .filter(
            replica ->
                replica.getState() == ReplicaIntegrity.State.DIFFERS
                    || replica.getDiffersMillis() != 0)
        .map(ReplicaIntegrity::getGroup)
        .toList();
  }

  /** Returns the number of replicas on which no check has ended yet, apart from damaged ones. */
  long unchecked() {
    return replicas.stream()
        .filter(
            replica ->
                replica.getCheckedMillis() == 0
                    && replica.getState() != ReplicaIntegrity.State.DAMAGED)
        .count();
  }

  /** Returns the oldest of the last checks of the replicas that have had one. */
  Optional<Instant> oldestCheck() {
    return replicas.stream()
        .map(ReplicaIntegrity::getCheckedMillis)
        .filter(millis -> millis != 0)
        .min(Long::compare)
        .map(Instant::ofEpochMilli);
  }

  private List<ReplicaIntegrity> inState(ReplicaIntegrity.State state) {
    return replicas.stream().filter(replica -> replica.getState() == state).toList();
  }
}
