package io.curvefs.metaserver.server;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.metaserver.raft.RaftGroup;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.SteerReply;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.RefusalReply;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Handles the coordinator's membership change commands on a group's leader. Stateless. */
final class MemberChanges {
  /**
   * A new member may need all of the group's data, so the request times out early and a retry
   * reports the current state.
   */
  private static final Duration ANSWER_MAX = Duration.ofSeconds(2);

  private MemberChanges() {}

  /**
   * Changes or reports the members. Fails with BUSY during a membership change.
   *
   * @param giveWay transfers leadership to another member
   */
  static CompletableFuture<SteerReply> handle(
      RaftGroup<?> group, ChangeMembers change, Supplier<CompletableFuture<Boolean>> giveWay) {
    HostPort added = change.hasAdded() ? RaftNames.of(change.getAdded()) : null;
    HostPort removed = change.hasRemoved() ? RaftNames.of(change.getRemoved()) : null;
    CompletableFuture<Set<HostPort>> members =
        change.getLook()
            // the barrier rules out a stale leader's view
            ? group.readBarrier().thenCompose(passed -> group.members())
            : group.replaceMember(added, removed, giveWay);
    return members
        .thenApply(
            now ->
                SteerReply.newBuilder()
                    .setHasAdded(contains(now, added))
                    .setHasRemoved(contains(now, removed))
                    .setLooked(change.getLook())
                    .build())
        .orTimeout(ANSWER_MAX.toMillis(), TimeUnit.MILLISECONDS)
        .exceptionallyCompose(
            failure ->
                CompletableFuture.failedFuture(
                    RefusalReply.unwrap(failure) instanceof TimeoutException
                        ? new RefusedException(
                            Refusal.BUSY, "group " + group.id() + " is changing its members")
                        : failure));
  }

  private static boolean contains(Set<HostPort> members, @Nullable HostPort server) {
    return server != null && members.contains(server);
  }
}
