package io.curvefs.metaserver.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Handles the coordinator's membership change commands on a group's leader. Stateless. */
final class RaftMembershipChangeHandler {
  /**
   * A new member may need all of the group's data, so the request times out early and a retry
   * reports the current state.
   */
  private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(2);

  private RaftMembershipChangeHandler() {}

  /**
   * Changes or reports the members. Fails with BUSY during a membership change.
   *
   * @param stepDown transfers leadership to another member
   */
  static CompletableFuture<ReconfigureGroupReply> handle(
      Scheduler scheduler,
      RaftGroupReplica<?> group,
      ChangeMembers change,
      Supplier<CompletableFuture<Boolean>> stepDown) {
    HostPort added = change.hasAdded() ? RaftNames.of(change.getAdded()) : null;
    HostPort removed = change.hasRemoved() ? RaftNames.of(change.getRemoved()) : null;
    CompletableFuture<Set<HostPort>> members =
        change.getQueryOnly()
            // the barrier rules out a stale leader's view
            ? group.readBarrier().thenCompose(passed -> group.members())
            : group.replaceMember(added, removed, stepDown);
    CompletableFuture<ReconfigureGroupReply> reply =
        members.thenApply(
            now ->
                ReconfigureGroupReply.newBuilder()
                    .setHasAdded(contains(now, added))
                    .setHasRemoved(contains(now, removed))
                    .setQueriedOnly(change.getQueryOnly())
                    .build());
    return scheduler
        .orTimeout(reply, RESPONSE_TIMEOUT)
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    RpcErrors.unwrap(failure) instanceof TimeoutException
                        ? new ErrorCodeException(
                            ErrorCode.BUSY, "group " + group.id() + " is changing its members")
                        : failure));
  }

  private static boolean contains(Set<HostPort> members, @Nullable HostPort server) {
    return server != null && members.contains(server);
  }
}
