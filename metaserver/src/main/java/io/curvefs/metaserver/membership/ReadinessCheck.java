package io.curvefs.metaserver.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Checks that this server has caught up: each replica assigned to it has applied every entry that
 * its group had committed when the check began. A read barrier proves that on leaders and followers
 * alike. Thread-safe.
 */
public record ReadinessCheck(ServerId self, ClusterMap map, HostedGroups hosted) {
  private static final Duration TIMEOUT = Duration.ofSeconds(2);

  /** Returns why the server is not ready; empty if it is. Blocks for up to two seconds. */
  public Optional<String> problem() {
    if (map.groups().isEmpty()) {
      return Optional.of("the coordinator has not responded: check the other metaservers");
    }
    if (assignedGroups().stream().map(RaftGroupId::new).anyMatch(this::hasHungWrite)) {
      return Optional.of("a write to the Raft log hangs: check the kernel log for a failed disk");
    }
    Map<Integer, CompletableFuture<Boolean>> behind = new TreeMap<>();
    assignedGroups().forEach(group -> behind.put(group, isCaughtUp(new RaftGroupId(group))));
    behind.values().removeIf(hosted.scheduler()::join);
    return behind.isEmpty()
        ? Optional.empty()
        : Optional.of("catching up, or without a leader, in groups " + behind.keySet());
  }

  private List<Integer> assignedGroups() {
    List<Integer> groups = new ArrayList<>();
    map.groups().stream()
        .filter(group -> group.getServersList().contains(self.value()))
        .forEach(group -> groups.add(group.getId()));
    // An initial server starts the coordinator's replica before it receives a map.
    if (map.coordinators().isEmpty()
        ? hosted.raft(RaftGroupId.COORDINATOR) != null
        : map.coordinators().contains(self.value())) {
      groups.add(RaftGroupId.COORDINATOR.value());
    }
    return groups;
  }

  private boolean hasHungWrite(RaftGroupId group) {
    RaftGroupReplica<?> replica = hosted.raft(group);
    return replica != null && replica.logWriteAge().compareTo(RaftGroupReplica.HUNG_WRITE_AGE) > 0;
  }

  private CompletableFuture<Boolean> isCaughtUp(RaftGroupId group) {
    RaftGroupReplica<?> replica = hosted.raft(group);
    return replica == null
        ? CompletableFuture.completedFuture(false)
        : hosted
            .scheduler()
            .completeOnTimeout(
                replica.readBarrier().handle((passed, failure) -> failure == null), false, TIMEOUT);
  }
}
