package io.curvefs.client.meta.session;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.MutationScope;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends requests to data groups, and resends a request about one inode to that inode's new group if
 * the old one has been split. Any other request fails with WRONG_GROUP, and its caller starts again
 * through {@link MountRoutingTable#retryAfterSplit}. Never blocks. Thread-safe.
 */
final class SplitFollower {
  private final LeaderClient leaders;
  private final MountRoutingTable routes;
  private final Supplier<CompletableFuture<?>> refresh;
  private final Consumer<RaftGroupId> admission;

  /** The running fetches of the routing, by the group that was found to be retired. */
  private final Map<RaftGroupId, CompletableFuture<Boolean>> refreshes = new ConcurrentHashMap<>();

  /**
   * @param refresh fetches the routing
   * @param admission notified of each group that is about to admit the session
   */
  SplitFollower(
      LeaderClient leaders,
      MountRoutingTable routes,
      Supplier<CompletableFuture<?>> refresh,
      Consumer<RaftGroupId> admission) {
    this.leaders = leaders;
    this.routes = routes;
    this.refresh = refresh;
    this.admission = admission;
  }

  CompletableFuture<ReadReply> read(ReadRequest request, Deadline deadline) {
    return read(request, deadline, LeaderClient.ATTEMPT_TIMEOUT);
  }

  /** A resent read has no lease, because the one that it carried is the parent's. */
  CompletableFuture<ReadReply> read(ReadRequest request, Deadline deadline, Duration attempt) {
    Target target = request.getTarget();
    return follow(
        leaders.call(groupOf(target), RpcMethod.READ, request, ReadReply.class, deadline, attempt),
        target,
        onlyInodeOf(request),
        deadline,
        next -> read(request.toBuilder().setTarget(next).clearLease().build(), deadline, attempt));
  }

  /**
   * A resent mutation keeps its slot and sequence number, so the child responds with the parent's
   * reply if there is one. The mount tracks the mutation only under the parent's lease, so the
   * empty scope makes the child recall this mount's leases.
   *
   * @param where the inode whose group executes the mutation; null on volumes, which no split moves
   */
  CompletableFuture<MutateReply> mutate(
      MutateRequest request, @Nullable InodeId where, Deadline deadline) {
    Target target = request.getTarget();
    return follow(
        leaders.call(groupOf(target), RpcMethod.MUTATE, request, MutateReply.class, deadline),
        target,
        where == null ? 0 : where.value(),
        deadline,
        next ->
            mutate(
                request.toBuilder()
                    .setTarget(next)
                    .clearLease()
                    .setScope(MutationScope.getDefaultInstance())
                    .build(),
                where,
                deadline));
  }

  private <T extends MessageLite> CompletableFuture<T> follow(
      CompletableFuture<T> reply,
      Target target,
      long inode,
      Deadline deadline,
      Function<Target, CompletableFuture<T>> resend) {
    return inode == 0
        ? reply
        : reply.exceptionallyCompose(
            failure ->
                RpcErrors.hasCode(failure, ErrorCode.WRONG_GROUP)
                    ? awaitChildren(groupOf(target), deadline)
                        .thenCompose(known -> resend(target, new InodeId(inode), resend))
                    : CompletableFuture.failedFuture(failure));
  }

  private <T> CompletableFuture<T> resend(
      Target target, InodeId inode, Function<Target, CompletableFuture<T>> resend) {
    RaftGroupId child = routes.knownGroupOf(inode);
    if (child == null || child.equals(groupOf(target))) {
      // BUSY leaves the outcome in doubt: the parent may have applied an earlier attempt.
      return RpcErrors.failed(
          new ErrorCodeException(
              ErrorCode.BUSY,
              "group %d has been split, and the coordinator does not name its successors"
                  .formatted(target.getGroup())));
    }
    if (target.getSession() != 0) {
      admission.accept(child);
    }
    return resend.apply(target.toBuilder().setGroup(child.value()).build());
  }

  /** Waits through an outage of the coordinator, as a call does through that of any group. */
  private CompletableFuture<Boolean> awaitChildren(RaftGroupId retired, Deadline deadline) {
    return awaitChildren(retired)
        .thenCompose(
            isAnswered ->
                isAnswered || deadline.hasPassed()
                    ? CompletableFuture.completedFuture(isAnswered)
                    : awaitChildren(retired, deadline));
  }

  /**
   * Fetches the routing, unless it already lacks a retired group.
   *
   * @return a future of false if the fetch has timed out
   */
  CompletableFuture<Boolean> awaitChildren(RaftGroupId retired) {
    if (!routes.has(retired)) {
      return CompletableFuture.completedFuture(true);
    }
    CompletableFuture<Boolean> fetched =
        refreshes.computeIfAbsent(
            retired,
            absent ->
                refresh
                    .get()
                    .handle(
                        (done, failure) ->
                            failure == null
                                || !(RpcErrors.hasCode(failure, ErrorCode.UNREACHABLE)
                                    || RpcErrors.hasCode(failure, ErrorCode.TIMED_OUT)
                                    || RpcErrors.hasCode(failure, ErrorCode.BUSY))));
    return fetched.whenComplete((done, failure) -> refreshes.remove(retired, fetched));
  }

  private static RaftGroupId groupOf(Target target) {
    return new RaftGroupId(target.getGroup());
  }

  /** Returns the inode that a read is about, or 0 if it can be about several. */
  private static long onlyInodeOf(ReadRequest request) {
    return switch (request.getKindCase()) {
      case LOOKUP -> request.getLookup().getParent();
      case LIST_DIRECTORY -> request.getListDirectory().getInode();
      case OPEN -> request.getOpen().getInode();
      case GET_CHUNKS -> request.getGetChunks().getInode();
      case GET_XATTR -> request.getGetXattr().getInode();
      case LIST_XATTRS -> request.getListXattrs().getInode();
      case GET_LOCKS -> request.getGetLocks().getInode();
      case GET_INLINE_BLOCK -> request.getGetInlineBlock().getInode();
      case AWAIT_UPLOADS ->
          request.getAwaitUploads().getFilesCount() == 1
              ? request.getAwaitUploads().getFiles(0).getInode()
              : 0;
      case GET_INODES,
          GET_USAGE,
          GET_FILES,
          GET_SPACE,
          CHECK_SPACE,
          GET_DISCARDS,
          FENCE_SLICES,
          QUEUE_LEAKED_OBJECTS,
          COMPARE_REUSE,
          RECORD_REUSE,
          RECORD_READS,
          LIST_TRASH,
          GET_QUOTAS,
          SCAN_CHUNKS,
          FIND_NAMES,
          GET_SHARED,
          GET_LOST_REPLY,
          GET_CONTENTS,
          GET_VERSIONS,
          DRAIN_INLINE_BLOCKS,
          AWAIT_MAPPED_RECALL,
          LIST_PENDING,
          AWAIT_UPLOAD_REQUESTS,
          GET_HELD_SPACE,
          VIEW,
          KIND_NOT_SET ->
          0;
    };
  }
}
