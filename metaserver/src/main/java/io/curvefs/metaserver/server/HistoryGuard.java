package io.curvefs.metaserver.server;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.history.BucketWitness;
import io.curvefs.metaserver.history.GroupHistory;
import io.curvefs.metaserver.membership.ClusterMap;
import io.curvefs.metaserver.membership.HostedGroups;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.store.RowStoreClosedException;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.HistoryPosition;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Serves a mount only from a history that includes what the mount has seen, and tells it what it
 * has seen now. A refusal affects no other caller. Thread-safe.
 */
record HistoryGuard(HostedGroups groups, ClusterMap map, BucketWitness buckets) {
  /** Starts the comparison with the buckets, once the file systems are known. Idempotent. */
  void startComparing() {
    if (!buckets.mayServe() && map.formatVersion() != 0) {
      buckets.start(
          map.activeFileSystems().values().stream()
              .filter(one -> one.hasObjectStore() && UnownedBucketMarker.of(one) == null)
              .toList());
    }
  }

  /** Runs a request that hands out ids, unless the server may be about to refuse its state. */
  <T> CompletableFuture<T> afterComparison(RaftGroupId group, Supplier<CompletableFuture<T>> work) {
    startComparing();
    if (buckets.mayServe()) {
      return work.get();
    }
    RaftGroupReplica<?> replica = groups.raft(group);
    return replica == null || replica.leaderTerm() < 0
        ? RpcErrors.failed(new NotLeaderException(null))
        : RpcErrors.failedWith(
            ErrorCode.BUSY, "the metaserver has started, and compares its state with the buckets");
  }

  /** Handles {@code ReconfigureGroupRequest.seen}. */
  CompletableFuture<ReconfigureGroupReply> advance(RaftGroupId group, HistoryPosition seen) {
    RaftGroupReplica<?> replica = groups.raft(group);
    GroupHistory history = groups.history(group);
    if (replica == null || history == null) {
      return RpcErrors.failed(new NotLeaderException(null));
    }
    return history
        .require(replica, seen)
        .thenApply(
            included ->
                ReconfigureGroupReply.newBuilder().setPosition(history.position(replica)).build());
  }

  /** Runs a request that names the position which its sender has seen in a group. */
  <T extends MessageLite> CompletableFuture<T> serve(
      RaftGroupId group,
      int fileSystem,
      HistoryPosition seen,
      Supplier<CompletableFuture<T>> work) {
    RaftGroupReplica<?> replica = groups.raft(group);
    GroupHistory history = groups.history(group);
    if (replica == null || history == null || replica.leaderTerm() < 0) {
      return RpcErrors.failed(new NotLeaderException(null));
    }
    // If the server refuses its state itself, the mount can continue after the rebuild.
    CompletableFuture<T> reply =
        history.includes(replica, seen)
            ? work.get()
            : afterComparison(group, () -> history.require(replica, seen))
                .thenCompose(included -> work.get());
    return reply.thenApply(done -> withPosition(done, fileSystem, history.position(replica)));
  }

  @SuppressWarnings("unchecked") // each branch returns the type that it has matched
  private <T extends MessageLite> T withPosition(T reply, int fileSystem, HistoryPosition now) {
    if (reply instanceof ReadReply read) {
      return (T) read.toBuilder().setPosition(now).build();
    }
    if (reply instanceof KeepOpenReply poll) {
      return (T) poll.toBuilder().setPosition(now).build();
    }
    if (reply instanceof MutateReply mutate) {
      MutateReply.Builder extended = mutate.toBuilder().addPositions(now);
      if (mutate.hasInode()) {
        positionElsewhere(fileSystem, new InodeId(mutate.getInode().getId()), now.getGroup())
            .ifPresent(extended::addPositions);
      }
      return (T) extended.build();
    }
    return (T) ((CoordinateReply) reply).toBuilder().setPosition(now).build();
  }

  /** A new directory may be in a group to which its creator sends no request for a long time. */
  private Optional<HistoryPosition> positionElsewhere(int fileSystem, InodeId inode, int home) {
    try {
      RaftGroupId group = map.groupOf(fileSystem, inode.partition());
      RaftGroupReplica<?> replica = group.value() == home ? null : groups.raft(group);
      GroupHistory history = groups.history(group);
      return replica == null || history == null
          ? Optional.empty()
          : Optional.of(history.position(replica));
    } catch (ErrorCodeException | RowStoreClosedException | RowStoreFailedException e) {
      return Optional.empty(); // the mutation has succeeded, and its home has a position
    }
  }
}
