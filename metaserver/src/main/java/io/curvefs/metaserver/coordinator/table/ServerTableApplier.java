package io.curvefs.metaserver.coordinator.table;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.JoinServer;
import io.curvefs.proto.RemoveServer;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.SetDraining;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Applies the log entries that change the server table. Deterministic and stateless. */
public final class ServerTableApplier {
  private ServerTableApplier() {}

  static CoordinatorOutcome join(JoinServer join, CoordinatorTables tables, WriteSet rows) {
    ServerInfo server = join.getServer();
    int id = server.getId();
    ServerInfo known = tables.server(id);
    if (known == null ? tables.wasMember(id) : !hasSameDataDirectory(known, server)) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.NAME_TAKEN);
    }
    rows.put(RowKeys.server(id), server.toByteArray());
    CoordinatorStateMachine.nextEpoch(tables, rows);
    return CoordinatorStateMachine.done(id);
  }

  /** Whether both records refer to the same data directory. */
  public static boolean hasSameDataDirectory(ServerInfo known, ServerInfo server) {
    return known.getDirectory().equals(server.getDirectory());
  }

  static CoordinatorOutcome remove(RemoveServer remove, CoordinatorTables tables, WriteSet rows) {
    int id = remove.getId();
    Stream<Integer> coming =
        tables.runningMoves().stream()
            .filter(move -> move.getAdd() == id)
            .map(ReplicaMove::getGroup);
    String groups =
        Stream.concat(coming, tables.groupsOf(id).stream())
            .distinct()
            .map(String::valueOf)
            .collect(Collectors.joining(", "));
    if (!groups.isEmpty()) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.IN_USE, groups);
    }
    if (tables.server(id) == null) {
      return tables.wasMember(id)
          ? CoordinatorStateMachine.done(id)
          : CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    rows.delete(RowKeys.server(id));
    putLeaving(id, false, tables, rows);
    rows.put(RowKeys.cluster(), tables.cluster().toBuilder().addRemovedServers(id));
    CoordinatorStateMachine.nextEpoch(tables, rows);
    return CoordinatorStateMachine.done(id);
  }

  static CoordinatorOutcome setDraining(SetDraining set, CoordinatorTables tables, WriteSet rows) {
    if (tables.server(set.getId()) == null) {
      return CoordinatorStateMachine.outcome(CoordinatorOutcome.Kind.NOT_FOUND);
    }
    putLeaving(set.getId(), set.getDraining(), tables, rows);
    return CoordinatorStateMachine.done(set.getId());
  }

  private static void putLeaving(
      int server, boolean leaving, CoordinatorTables tables, WriteSet rows) {
    Set<Integer> servers = new TreeSet<>(tables.cluster().getDrainingServersList());
    if (leaving ? servers.add(server) : servers.remove(server)) {
      rows.put(
          RowKeys.cluster(),
          tables.cluster().toBuilder().clearDrainingServers().addAllDrainingServers(servers));
    }
  }
}
