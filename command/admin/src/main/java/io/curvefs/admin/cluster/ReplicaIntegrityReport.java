package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaRepair;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.IntPredicate;

/** Describes damaged, differing and repaired replicas, and the age of their checks. */
public final class ReplicaIntegrityReport {
  static final String MANUAL = "'Damaged data' in docs/operating/recover.md";

  private static final String REPAIR_ADVICE =
      "the server repairs it automatically once the other members have a leader";

  static final String DIFFERS_ADVICE =
      "run 'curvefs cluster check' again with all servers up; if they still differ, take a backup"
          + " and see "
          + MANUAL;

  private ReplicaIntegrityReport() {}

  /** Returns a line for each damaged replica, and for each group whose replicas differ. */
  static List<String> problems(List<MetaserverStatus> servers, IntPredicate hasLeader) {
    List<String> lines = new ArrayList<>();
    Map<Integer, List<Integer>> differing = new TreeMap<>();
    for (MetaserverStatus server : servers) {
      for (ReplicaIntegrity replica : server.integrity().damaged()) {
        lines.add(
            damage(server.id(), replica.getGroup(), replica.getProblem())
                + ": "
                + advice(replica)
                + (hasLeader.test(replica.getGroup())
                    ? ""
                    : "; if the group cannot elect a leader, see " + MANUAL));
      }
      for (int group : server.integrity().differingGroups()) {
        differing.computeIfAbsent(group, absent -> new ArrayList<>()).add(server.id());
      }
    }
    differing.forEach((group, ids) -> lines.add(difference(group, ids)));
    return lines;
  }

  /** Says what happens next to a damaged replica, or what the admin must do. */
  static String advice(ReplicaIntegrity replica) {
    String verified =
        replica.getUnreadable() ? "the server keeps trying to read it; until that succeeds, " : "";
    if (replica.getServing()) {
      return verified
          + "no other server has a copy, so calls that need the damaged rows fail, and no space is freed. To salvage the"
          + " rest, stop the server and run 'curvefs cluster rebuild'; see "
          + MANUAL;
    }
    if (replica.getNeedsAdmin()) {
      return needsAdminAdvice(replica.getGroup());
    }
    return replica.getUnreadable()
        ? "the server resumes it once it can read it, or else repairs it after a minute if the other members have a leader"
        : REPAIR_ADVICE;
  }

  private static String needsAdminAdvice(int group) {
    return "this disk has failed too often, so replace it as in docs/operating/recover.md, or"
        + " delete groups/%d/damaged-* in the data directory to allow more repairs"
            .formatted(group);
  }

  static String damage(int server, int group, String problem) {
    String state = DamageMarker.isLaggingLog(problem) ? "must catch up" : "is damaged";
    return "the replica of group %d on server %d %s (%s)".formatted(group, server, state, problem);
  }

  static String difference(int group, List<Integer> servers) {
    return "the replicas of group %d differ, and no version has a majority (reported by %s): %s"
        .formatted(group, ClusterHealthReport.list(servers, "and"), DIFFERS_ADVICE);
  }

  /** Returns a line for each server that has recently repaired a replica. */
  static List<String> repairs(List<MetaserverStatus> servers, Instant now) {
    List<String> lines = new ArrayList<>();
    for (MetaserverStatus server : servers) {
      List<ReplicaRepair> repairs = server.integrity().repairs();
      if (!repairs.isEmpty()) {
        ReplicaRepair last = repairs.get(repairs.size() - 1);
        boolean isCatchUp =
            repairs.stream().allMatch(one -> DamageMarker.isLaggingLog(one.getProblem()));
        lines.add(
            "server %d %s of group %d %s ago (%s)%s: %s"
                .formatted(
                    server.id(),
                    isCatchUp ? "caught up with a new copy" : "repaired its damaged replica",
                    last.getGroup(),
                    age(Instant.ofEpochMilli(last.getMillis()), now),
                    last.getProblem(),
                    repairs.size() == 1
                        ? ""
                        : ", and " + (repairs.size() - 1) + " more in the last seven days",
                    isCatchUp ? "if it had crashed, its disk is not to blame" : "check its disk"));
      }
    }
    return lines;
  }

  /** Returns the line about the oldest last check, unless no running replica reports its checks. */
  public static Optional<String> lastCheck(ReportedClusterStatus view, Instant now) {
    List<ReportedIntegrity> all = view.servers().stream().map(MetaserverStatus::integrity).toList();
    int replicas = all.stream().mapToInt(one -> one.replicas().size() - one.damaged().size()).sum();
    if (replicas == 0) {
      return Optional.empty();
    }
    long unchecked = all.stream().mapToLong(ReportedIntegrity::unchecked).sum();
    String line =
        all.stream()
            .flatMap(one -> one.oldestCheck().stream())
            .min(Instant::compareTo)
            .map(oldest -> "oldest replica check: " + age(oldest, now) + " ago")
            .map(text -> unchecked == 0 ? text : text + "; " + notChecked(unchecked, replicas))
            .orElse("no replica has been checked yet: 'curvefs cluster check' checks them now");
    return Optional.of(line);
  }

  private static String notChecked(long unchecked, int replicas) {
    return "%d of %d replicas %s not been checked yet"
        .formatted(unchecked, replicas, unchecked == 1 ? "has" : "have");
  }

  /** Returns the keys for a server's entry; none if it does not report its checks. */
  static JsonObject toJson(ReportedIntegrity integrity) {
    JsonObject keys = new JsonObject();
    if (integrity.replicas().isEmpty() && integrity.repairs().isEmpty()) {
      return keys;
    }
    integrity.oldestCheck().ifPresent(time -> keys.put("oldest_check_time", timestamp(time)));
    return keys.with("unchecked_replicas", integrity.unchecked())
        .with(
            "damaged_replicas",
            integrity.damaged().stream()
                .map(
                    replica ->
                        new JsonObject()
                            .with("group", replica.getGroup())
                            .with("problem", replica.getProblem())
                            .with("needs_admin", replica.getNeedsAdmin() || replica.getServing())
                            .with("serving", replica.getServing()))
                .toList())
        .with("differing_groups", integrity.differingGroups())
        .with(
            "repairs",
            integrity.repairs().stream()
                .map(
                    repair ->
                        new JsonObject()
                            .with("group", repair.getGroup())
                            .with("time", timestamp(Instant.ofEpochMilli(repair.getMillis())))
                            .with("problem", repair.getProblem()))
                .toList());
  }

  private static String timestamp(Instant time) {
    return time.truncatedTo(ChronoUnit.SECONDS).toString();
  }

  /** A server's clock may be ahead of this host's. */
  private static String age(Instant time, Instant now) {
    return DurationFormat.approximate(
        time.isAfter(now) ? Duration.ZERO : Duration.between(time, now));
  }
}
