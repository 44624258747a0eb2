package io.curvefs.metaserver.coordinator.table;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BeginMove;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.EndMove;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Applies the log entries that begin and end replica moves and update group membership.
 * Deterministic and stateless.
 */
final class ReplicaMoveApplier {
  private ReplicaMoveApplier() {}

  static CoordinatorOutcome begin(
      BeginMove begin, Timestamp time, CoordinatorTables tables, WriteSet rows) {
    int group = begin.getGroup();
    recordCoordinators(tables, rows);
    List<Integer> members = tables.membersOf(group);
    if (isRetry(begin, tables.move(group), members)) {
      return CoordinatorStateMachine.done(group);
    }
    String problem = problem(begin, members, tables);
    if (problem != null) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.CANNOT_MOVE, problem);
    }
    rows.put(
        RowKeys.replicaMove(group),
        ReplicaMove.newBuilder()
            .setGroup(group)
            .setAdd(begin.getAdd())
            .setRemove(begin.getRemove())
            .setEpoch(CoordinatorStateMachine.nextEpoch(tables, rows))
            .setState(ReplicaMove.State.RUNNING)
            .setBegun(time)
            .setReason(begin.getReason()));
    return CoordinatorStateMachine.done(group);
  }

  private static boolean isRetry(
      BeginMove begin, @Nullable ReplicaMove last, List<Integer> members) {
    if (last == null || last.getAdd() != begin.getAdd() || last.getRemove() != begin.getRemove()) {
      return false;
    }
    return last.getState() == ReplicaMove.State.RUNNING
        || ((begin.getAdd() == 0 || members.contains(begin.getAdd()))
            && !members.contains(begin.getRemove()));
  }

  /** Returns a user-facing reason why the move cannot begin, or null if it can. */
  private static @Nullable String problem(
      BeginMove begin, List<Integer> members, CoordinatorTables tables) {
    int add = begin.getAdd();
    int remove = begin.getRemove();
    if (members.isEmpty()) {
      return "there is no Raft group " + begin.getGroup();
    }
    if (tables.split(begin.getGroup()) != null) {
      return "Raft group " + begin.getGroup() + " is being split: wait until that has finished";
    }
    String whose = "only metaservers " + text(members) + " have a replica of it";
    if (add == 0 && remove == 0) {
      return "no metaserver was specified";
    }
    if (add != 0 && tables.server(add) == null) {
      return "there is no metaserver " + add + ": 'curvefs cluster' lists them";
    }
    if (members.contains(add)) {
      return "metaserver " + add + " already has a replica of Raft group " + begin.getGroup();
    }
    if (remove != 0 && !members.contains(remove)) {
      return "metaserver %s has no replica of Raft group %s: %s"
          .formatted(remove, begin.getGroup(), whose);
    }
    if (remove != 0 && tables.server(remove) == null) {
      return "metaserver " + remove + " has never registered: start it once";
    }
    if (add == 0 && members.size() == 1) {
      return "Raft group " + begin.getGroup() + " has no other replica";
    }
    return tables.runningMoves().stream()
        .filter(move -> move.getGroup() == begin.getGroup() || (add != 0 && move.getAdd() == add))
        .findFirst()
        .map(ReplicaMoveApplier::alreadyMovingMessage)
        .orElse(null);
  }

  private static String alreadyMovingMessage(ReplicaMove move) {
    return "a replica of Raft group "
        + move.getGroup()
        + " is already moving"
        + (move.getRemove() == 0 ? "" : " from metaserver " + move.getRemove())
        + (move.getAdd() == 0 ? "" : " to metaserver " + move.getAdd())
        + "; each group and each destination server handles one move at a time: wait until"
        + " it has finished";
  }

  private static String text(List<Integer> servers) {
    return String.join(", ", servers.stream().map(String::valueOf).toList());
  }

  /** Ends a move. A duplicate or stale entry has no effect. */
  static CoordinatorOutcome end(
      EndMove end, Timestamp time, CoordinatorTables tables, WriteSet rows) {
    int group = end.getGroup();
    ReplicaMove move = tables.move(group);
    if (move == null
        || move.getEpoch() != end.getEpoch()
        || move.getState() != ReplicaMove.State.RUNNING) {
      return CoordinatorStateMachine.done(group);
    }
    boolean isDone = end.getProblem().isEmpty();
    if (isDone) {
      List<Integer> members = new ArrayList<>(tables.membersOf(group));
      members.remove((Integer) move.getRemove());
      if (move.getAdd() != 0) {
        members.add(move.getAdd());
      }
      Collections.sort(members);
      if (group == 0) {
        setCoordinators(members, tables, rows);
      } else {
        rows.put(RowKeys.group(group), GroupInfo.newBuilder().setId(group).addAllServers(members));
      }
    }
    rows.put(
        RowKeys.replicaMove(group),
        move.toBuilder()
            .setState(isDone ? ReplicaMove.State.DONE : ReplicaMove.State.ROLLED_BACK)
            .setEnded(time)
            .setProblem(end.getProblem()));
    CoordinatorStateMachine.nextEpoch(tables, rows);
    return CoordinatorStateMachine.done(group);
  }

  /**
   * Records the members of group 0 explicitly, before they can diverge from those of the other
   * groups.
   */
  static void recordCoordinators(CoordinatorTables tables, WriteSet rows) {
    if (tables.cluster().getCoordinatorsCount() == 0) {
      setCoordinators(tables.coordinators(), tables, rows);
    }
  }

  private static void setCoordinators(
      List<Integer> servers, CoordinatorTables tables, WriteSet rows) {
    rows.put(
        RowKeys.cluster(),
        tables.cluster().toBuilder().clearCoordinators().addAllCoordinators(servers));
  }
}
