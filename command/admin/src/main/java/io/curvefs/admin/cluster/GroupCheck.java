package io.curvefs.admin.cluster;

import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.runtime.metrics.MeterValues;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Derives the state of one group's check from the reports of its members. Does no I/O, and is not
 * thread-safe.
 */
final class GroupCheck {
  /** How long a replica may read its files or apply its log without visible progress. */
  private static final Duration WORKING = Duration.ofMinutes(1);

  /** Digests are exchanged, and repairs start, within a few seconds. */
  private static final Duration SETTLING = Duration.ofSeconds(10);

  /** The state of one replica's check, the most serious first. */
  enum Result {
    NEEDS_ADMIN(Duration.ZERO),
    DAMAGED(SETTLING),
    DIFFERS(SETTLING),
    REPAIRING(WORKING),
    REPAIRED(Duration.ZERO),
    DOWN(SETTLING),
    NOT_STARTED(Duration.ZERO),
    UNFINISHED(WORKING),
    NOT_COMPARED(SETTLING),
    OK(Duration.ZERO);

    /** How long the result may still change while nothing else does; zero if it is final. */
    private final Duration timeout;

    Result(Duration timeout) {
      this.timeout = timeout;
    }

    Duration timeout() {
      return timeout;
    }

    boolean isFault() {
      return compareTo(REPAIRED) <= 0;
    }

    boolean isChecked() {
      return isFault() || this == NOT_COMPARED || this == OK;
    }

    String key() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  /**
   * The state of one replica. Any change of it counts as progress.
   *
   * @param problem what is or was damaged; otherwise empty
   * @param appliedIndex its position in the log, but at most the index of the check
   * @param check its report on its damage, or on this check or a later one; the default instance if
   *     there is none
   */
  record Replica(
      int server, Result result, String problem, long appliedIndex, ReplicaIntegrity check) {}

  private final int group;
  private final Map<Integer, Replica> replicas = new TreeMap<>();

  /** The repairs in each member's first report, which precede this check. */
  private final Map<Integer, List<ReplicaRepair>> earlierRepairs = new HashMap<>();

  private long checkIndex = Long.MAX_VALUE;

  /** The result of a replica that has not taken part in the check. */
  private Result withoutCheck = Result.UNFINISHED;

  private String startError = "";

  GroupCheck(int group, Collection<Integer> members) {
    this.group = group;
    members.forEach(server -> replicas.put(server, down(server)));
  }

  /** Records that the leader has started the check at a log index. */
  void started(long index) {
    checkIndex = index;
  }

  /** Records that no leader has started the check. */
  void failedToStart(String error) {
    withoutCheck = Result.NOT_STARTED;
    startError = error;
  }

  /** Ignores the replicas that have moved to other servers since the start. */
  void retainMembers(Collection<Integer> members) {
    if (members.stream().anyMatch(replicas::containsKey)) {
      replicas.keySet().retainAll(members);
    }
  }

  /**
   * Takes in a round of reports. The first round must precede the start of the check.
   *
   * @param reports by server id, without the servers that did not respond
   */
  void update(Map<Integer, ServerStatsReply> reports) {
    replicas.replaceAll((server, before) -> next(before, reports.get(server)));
  }

  private Replica next(Replica before, @Nullable ServerStatsReply report) {
    int server = before.server();
    if (report == null) {
      return before.result().isFault() || before.result() == Result.OK ? before : down(server);
    }
    long applied = appliedIndex(report);
    ReplicaIntegrity own =
        report.getIntegrityList().stream()
            .filter(replica -> replica.getGroup() == group)
            .findFirst()
            .orElse(ReplicaIntegrity.getDefaultInstance());
    ReplicaIntegrity check =
        own.getCheckIndex() >= checkIndex ? own : ReplicaIntegrity.getDefaultInstance();
    List<ReplicaRepair> earlier =
        earlierRepairs.computeIfAbsent(server, absent -> report.getRepairsList());
    ReplicaRepair repair =
        report.getRepairsList().stream()
            .filter(one -> one.getGroup() == group && !earlier.contains(one))
            .findFirst()
            .orElse(null);
    Result result;
    String problem = "";
    if (own.getState() == ReplicaIntegrity.State.DAMAGED) {
      result = own.getNeedsAdmin() || own.getServing() ? Result.NEEDS_ADMIN : Result.DAMAGED;
      check = own;
      problem = own.getProblem();
    } else if (repair != null) {
      result = applied >= checkIndex ? Result.REPAIRED : Result.REPAIRING;
      problem = repair.getProblem();
    } else if (own.getState() == ReplicaIntegrity.State.DIFFERS
        && withoutCheck != Result.UNFINISHED) {
      result = Result.DIFFERS; // no new check will overrule the last one
    } else {
      result = resultOf(check);
    }
    return new Replica(
        server, result, problem, isStarted() ? Math.min(applied, checkIndex) : 0, check);
  }

  private boolean isStarted() {
    return checkIndex != Long.MAX_VALUE;
  }

  private Result resultOf(ReplicaIntegrity check) {
    return switch (check.getState()) {
      case UNCHECKED, CHECKING, UNRECOGNIZED -> withoutCheck;
      case VERIFIED -> Result.NOT_COMPARED;
      case AGREES -> Result.OK;
      case DIFFERS -> Result.DIFFERS;
      case DAMAGED -> Result.DAMAGED;
    };
  }

  /** Returns the last entry that a server has applied, or -1 if it does not run the replica. */
  private long appliedIndex(ServerStatsReply report) {
    return ClusterStatusCollector.metricByGroup(
            MeterValues.fromMessages(report.getValuesList()), ClusterStatusCollector.APPLIED)
        .getOrDefault(group, -1.0)
        .longValue();
  }

  private static Replica down(int server) {
    return new Replica(server, Result.DOWN, "", 0, ReplicaIntegrity.getDefaultInstance());
  }

  int group() {
    return group;
  }

  String startError() {
    return startError;
  }

  List<Replica> replicas() {
    return List.copyOf(replicas.values());
  }

  List<Integer> servers(Result result) {
    return replicas.values().stream()
        .filter(replica -> replica.result() == result)
        .map(Replica::server)
        .toList();
  }

  /** Returns the most serious result of the replicas. */
  Result result() {
    return replicas.values().stream().map(Replica::result).min(Result::compareTo).orElseThrow();
  }

  /** Returns the number of rows, according to the replica with the best result. */
  OptionalLong rows() {
    return replicas.values().stream()
        .filter(replica -> replica.check().hasDigest())
        .sorted((one, other) -> other.result().compareTo(one.result()))
        .mapToLong(replica -> replica.check().getRows())
        .findFirst();
  }
}
