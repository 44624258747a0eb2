package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.util.concurrent.CompletableFuture;

/**
 * Sends membership and leadership commands to the leader of any Raft group, including the
 * coordinator. Thread-safe. Idempotent.
 */
@FunctionalInterface
public interface GroupAdminClient {
  /**
   * Sends a command to the group's leader.
   *
   * @return a future that fails with a {@link io.curvefs.error.ErrorCodeException} stating why the
   *     command was not executed, or that its outcome is unknown
   */
  CompletableFuture<ReconfigureGroupReply> send(
      RaftGroupId group, ReconfigureGroupRequest request, Deadline deadline);
}
