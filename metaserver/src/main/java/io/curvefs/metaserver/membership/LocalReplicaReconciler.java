package io.curvefs.metaserver.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This server's part in replica moves: creates empty replicas that wait for their group's leader,
 * replaces damaged replicas, and removes replicas that are no longer members. Single-threaded.
 */
record LocalReplicaReconciler(
    ServerInfo self,
    LeaderClient leaders,
    ClusterMap map,
    List<Integer> founders,
    HostedGroups groups,
    EmptyReplicaGuard rejoining) {
  private static final Logger log = LoggerFactory.getLogger(LocalReplicaReconciler.class);
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(2);

  /**
   * Creates and removes replicas to match the cluster map.
   *
   * @return whether a replica was created
   */
  boolean reconcile() throws IOException {
    boolean hasBegun = repairDamaged();
    List<Integer> incoming =
        map.moves().stream()
            .filter(move -> move.getAdd() == self.getId())
            .map(ReplicaMove::getGroup)
            .toList();
    for (int group : incoming) {
      RaftGroupId id = new RaftGroupId(group);
      if (groups.raft(id) == null && !groups.damaged().contains(id) && rejoining.mayJoin(id)) {
        groups.ensure(id, List.of());
        hasBegun = true;
      }
    }
    for (GroupInfo group : map.groups()) {
      if (!incoming.contains(group.getId())) {
        removeIfNotMember(new RaftGroupId(group.getId()), group.getServersList());
      }
    }
    if (!incoming.contains(RaftGroupId.COORDINATOR.value())) {
      removeIfNotMember(RaftGroupId.COORDINATOR, map.coordinators());
    }
    return hasBegun;
  }

  /**
   * Replaces each damaged replica whose group has committed an entry without it. A sound majority
   * then has all that the replica has acknowledged. A member that is still being copied cannot be
   * part of that majority, so a group of three is repaired one replica at a time.
   */
  private boolean repairDamaged() throws IOException {
    boolean hasBegun = false;
    for (RaftGroupId group : groups.damaged().repairable()) {
      if (groups.raft(group) == null && rejoining.othersCommit(group)) {
        // With its members, the empty replica can vote if their leader fails before it has any
        // entry.
        List<ServerInfo> members = map.allMembers(group, founders);
        boolean isOneOfSeveral =
            members.size() > 1 && members.stream().anyMatch(one -> one.getId() == self.getId());
        groups.replaceDamaged(
            group, isOneOfSeveral ? members.stream().map(RaftNames::of).toList() : List.of());
        hasBegun = true;
      }
    }
    return hasBegun;
  }

  /**
   * Removes the local replica if this server is no longer a member of the group.
   *
   * @param members the member servers, or empty if unknown
   */
  private void removeIfNotMember(RaftGroupId group, List<Integer> members) throws IOException {
    if (groups.raft(group) != null
        && !members.isEmpty()
        && !members.contains(self.getId())
        && isConfirmedNonMember(group)) {
      remove(group);
    }
  }

  /**
   * Stops and deletes a replica. A member must never lose entries that it has acknowledged, so the
   * leader is queried again after the replica has stopped and can acknowledge nothing more. If the
   * server is re-added later, it starts from the state that exists then.
   */
  private void remove(RaftGroupId group) throws IOException {
    groups.stop(group);
    if (isConfirmedNonMember(group)) {
      groups.delete(group);
      log.info("the replica of group {} was removed from this server", group);
    } else {
      groups.ensure(group, List.of()); // its log determines the members
    }
  }

  /** Returns whether the group's leader confirms that this server is not a member. */
  private boolean isConfirmedNonMember(RaftGroupId group) {
    ReconfigureGroupRequest query =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(group.value())
            .setChangeMembers(ChangeMembers.newBuilder().setRemoved(self).setQueryOnly(true))
            .build();
    try {
      return !leaders
          .scheduler()
          .join(
              leaders.call(
                  group,
                  RpcMethod.RECONFIGURE_GROUP,
                  query,
                  ReconfigureGroupReply.class,
                  Deadline.in(leaders.scheduler(), RESPONSE_TIMEOUT)))
          .getHasRemoved();
    } catch (CompletionException e) {
      log.debug("cannot query the members of group {}", group, e);
      return false;
    }
  }
}
