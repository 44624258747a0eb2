package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.GroupCheck.Replica;
import io.curvefs.admin.cluster.GroupCheck.Result;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.TextTable;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The result of a {@link ClusterCheck}, as text or JSON. */
public final class ClusterCheckReport {
  static final String SOLE_SERVER_ADVICE =
      "A sole metaserver exits when it finds damage, and its log names the cause";

  private final List<GroupCheck> groups;

  ClusterCheckReport(List<GroupCheck> groups) {
    this.groups = List.copyOf(groups);
  }

  /** Returns whether all replicas were checked, and no fault was found. */
  public boolean hasPassed() {
    return groups.stream().allMatch(group -> group.result() == Result.OK);
  }

  public TextTable table() {
    TextTable table = new TextTable("GROUP", "REPLICAS", "ROWS", "RESULT");
    for (GroupCheck group : groups) {
      table.row(
          group.group(),
          group.replicas().size(),
          group.rows().isPresent() ? Long.toString(group.rows().getAsLong()) : "",
          text(group));
    }
    return table;
  }

  private static String text(GroupCheck group) {
    Result result = group.result();
    String servers = ClusterHealthReport.list(group.servers(result), "and");
    return switch (result) {
      case NEEDS_ADMIN, DAMAGED -> "damaged on " + servers;
      case DIFFERS -> "replicas differ";
      case REPAIRING -> "being repaired on " + servers;
      case REPAIRED -> "repaired on " + servers;
      case DOWN -> "not checked on " + servers;
      case NOT_STARTED -> "not checked";
      case UNFINISHED -> "not finished on " + servers;
      case NOT_COMPARED -> "not compared";
      case OK -> "ok";
    };
  }

  /** Returns each problem with its fix, or a summary if there is none. */
  public List<String> lines() {
    List<String> lines = new ArrayList<>();
    groups.forEach(group -> describe(group, lines));
    List<Integer> down = servers(Result.DOWN);
    if (!down.isEmpty()) {
      boolean isSole = groups.stream().allMatch(group -> group.replicas().size() == 1);
      lines.add(
          ClusterHealthReport.list(down, "and")
              + (down.size() == 1
                  ? " does not respond, so its replicas were not checked: start it"
                  : " do not respond, so their replicas were not checked: start them")
              + ", and repeat the check"
              + (isSole ? ". " + SOLE_SERVER_ADVICE : ""));
    }
    long checked =
        replicas()
            .filter(one -> one.result() == Result.OK || one.result() == Result.NOT_COMPARED)
            .count();
    if (hasPassed() && checked > 0) {
      lines.add("no damage found in " + checked + (checked == 1 ? " replica" : " replicas"));
    }
    return lines;
  }

  private static void describe(GroupCheck group, List<String> lines) {
    int id = group.group();
    for (Replica replica : group.replicas()) {
      String damage = ReplicaIntegrityReport.damage(replica.server(), id, replica.problem());
      if (replica.result() == Result.NEEDS_ADMIN) {
        lines.add(damage + ": " + ReplicaIntegrityReport.advice(replica.check()));
      } else if (replica.result() == Result.DAMAGED) {
        lines.add(
            "%s: %s; if they cannot elect one, see %s"
                .formatted(
                    damage,
                    ReplicaIntegrityReport.advice(replica.check()),
                    ReplicaIntegrityReport.MANUAL));
      } else if (replica.result() == Result.REPAIRING || replica.result() == Result.REPAIRED) {
        lines.add(
            "the replica of group %d on server %d was damaged (%s), and is %s: check that server's disk"
                .formatted(
                    id,
                    replica.server(),
                    replica.problem(),
                    replica.result() == Result.REPAIRED ? "repaired" : "being copied again"));
      }
    }
    if (!group.servers(Result.DIFFERS).isEmpty()) {
      lines.add(ReplicaIntegrityReport.difference(id, group.servers(Result.DIFFERS)));
    }
    if (!group.startError().isEmpty()) {
      lines.add(
          "the check of group %d did not start (%s): see 'curvefs cluster'"
              .formatted(id, group.startError()));
    }
    if (!group.servers(Result.UNFINISHED).isEmpty()) {
      lines.add(
          "the check of group %d makes no progress on %s: see 'curvefs cluster' and the log there, then repeat the check"
              .formatted(id, ClusterHealthReport.list(group.servers(Result.UNFINISHED), "and")));
    }
    if (group.result() == Result.NOT_COMPARED) {
      lines.add(
          "the files of group %d are intact, but its replicas could not compare their rows: see 'curvefs cluster', then repeat the check"
              .formatted(id));
    }
  }

  public JsonObject toJson() {
    return new JsonObject()
        .with("passed", hasPassed())
        .with(
            "complete",
            replicas().allMatch(one -> one.result() == Result.OK || one.result().isFault()))
        .with("groups", groups.stream().map(ClusterCheckReport::toJson).toList());
  }

  private static JsonObject toJson(GroupCheck group) {
    return new JsonObject()
        .with("id", group.group())
        .with("result", group.result().key())
        .withIf(group.rows().isPresent(), "rows", group.rows().orElse(0))
        .withIf(!group.startError().isEmpty(), "error", group.startError())
        .with(
            "replicas",
            group.replicas().stream()
                .map(
                    replica ->
                        new JsonObject()
                            .with("server", replica.server())
                            .with("result", replica.result().key())
                            .withIf(!replica.problem().isEmpty(), "problem", replica.problem()))
                .toList());
  }

  private Stream<Replica> replicas() {
    return groups.stream().flatMap(group -> group.replicas().stream());
  }

  private List<Integer> servers(Result result) {
    return groups.stream()
        .flatMap(group -> group.servers(result).stream())
        .distinct()
        .sorted()
        .toList();
  }
}
