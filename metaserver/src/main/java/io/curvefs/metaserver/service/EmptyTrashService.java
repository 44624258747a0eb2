package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.state.TrashHolds;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.GetPendingAges;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkSpan;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.PendingAges;
import io.curvefs.proto.Trashed;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Keeps a request from purging what may be the last complete predecessor of write-back data.
 * Thread-safe.
 *
 * @param readers the executor for large reads
 */
record EmptyTrashService(
    MutationService mutations,
    PartitionPlacement placement,
    GroupLeaderClient groups,
    Executor readers) {
  CompletableFuture<MutateReply> handle(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    int id = request.getTarget().getFileSystem();
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    if (request.getPurgeHeld()
        || request.getEmptyTrash().getInodesCount() == 0
        || !new PendingWriteRows(group.rows(), id).isEnabled()) {
      return mutations.handle(group, request, deadline);
    }
    FileSystem fileSystem;
    try {
      fileSystem = placement.fileSystem(id);
    } catch (ErrorCodeException e) {
      return RpcErrors.failed(e);
    }
    return findHeld(group, fileSystem, request.getEmptyTrash().getInodesList(), deadline)
        .thenCompose(
            held ->
                held.isEmpty() || request.getSkipHeld()
                    ? purgeExcept(held, group, request, deadline)
                    : mutations.reject(group, leadership, request, deadline, refusal()));
  }

  private CompletableFuture<List<Long>> findHeld(
      MetadataRaftGroup group, FileSystem fileSystem, List<Long> ids, Deadline deadline) {
    long now = group.clockBounds().earliestMillis();
    long limit = PendingWrites.limitMillis(fileSystem, now);
    if (limit == 0) {
      return CompletableFuture.completedFuture(List.of());
    }
    ParticipateRequest ask =
        ParticipateRequest.newBuilder()
            .setGetPendingAges(
                GetPendingAges.newBuilder()
                    .setFileSystem(fileSystem.getId())
                    .setLimitMillis(limit)
                    .setSpans(true))
            .build();
    List<CompletableFuture<ParticipateReply>> replies =
        fileSystem.getPartitionGroupsList().stream()
            .distinct()
            .map(each -> groups.send(new RaftGroupId(each), ask, deadline))
            .toList();
    return CompletableFuture.allOf(replies.toArray(CompletableFuture<?>[]::new))
        .thenApplyAsync(
            done -> {
              List<PendingAges> ages =
                  replies.stream()
                      .map(reply -> group.scheduler().join(reply).getPendingAges())
                      .toList();
              TrashHolds holds = new TrashHolds(ages, PendingWrites.retention(fileSystem), now);
              long oldestMark =
                  ages.stream()
                      .flatMap(each -> each.getSpansList().stream())
                      .mapToLong(MarkSpan::getFirst)
                      .min()
                      .orElse(Long.MAX_VALUE);
              NamespaceRows rows = new NamespaceRows(group.rows(), fileSystem.getId());
              return ids.stream()
                  .filter(id -> id > 0)
                  .map(id -> rows.inode(new InodeId(id)))
                  .filter(Objects::nonNull)
                  .filter(Inode::hasTrashed)
                  .filter(
                      item ->
                          holds.holds(item)
                              || mayAwaitUpload(item.getTrashed(), oldestMark, now - limit))
                  .map(Inode::getId)
                  .toList();
            },
            readers);
  }

  private static boolean mayAwaitUpload(Trashed item, long oldestMark, long expiredUntil) {
    return item.getTime() > expiredUntil
        && (item.getRewriting() || item.getTime() > oldestMark - PendingWrites.CLOCK_SKEW_MILLIS);
  }

  private CompletableFuture<MutateReply> purgeExcept(
      List<Long> held, MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    List<Long> rest = new ArrayList<>(request.getEmptyTrash().getInodesList());
    rest.removeAll(Set.copyOf(held));
    MutateRequest.Builder purge = request.toBuilder();
    purge.getEmptyTrashBuilder().clearInodes().addAllInodes(rest);
    return mutations
        .handle(group, purge.build(), deadline)
        .thenApply(reply -> reply.toBuilder().addAllHeld(held).build());
  }

  private static ErrorCodeException refusal() {
    return new ErrorCodeException(
        ErrorCode.EBUSY,
        "some entries may be the last complete checkpoints, because write-back data is not uploaded"
            + " or is lost: 'curvefs trash empty' skips them, or deletes them with --force");
  }
}
