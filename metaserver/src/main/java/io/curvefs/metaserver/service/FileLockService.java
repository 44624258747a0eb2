package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Passes lock changes and waits through the leader's lock queues. Never blocks. Thread-safe. */
record FileLockService(MutationService mutations, ScheduledExecutorService timer) {
  private static final int GRACE_MILLIS_MAX = 100;

  /** Joins or leaves a queue. Needs no read barrier, because a turn grants nothing. */
  CompletableFuture<ReadReply> await(MetadataRaftGroup group, ReadRequest request) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    GetLocks get = request.getGetLocks();
    FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(get.getInode()));
    FileLock wanted =
        get.getWanted().toBuilder().setSession(request.getTarget().getSession()).build();
    if (get.getCancel()) {
      leadership.locks().cancel(file, wanted);
      return CompletableFuture.completedFuture(ReadReply.getDefaultInstance());
    }
    return leadership
        .locks()
        .await(file, wanted)
        .thenApply(turn -> ReadReply.newBuilder().setLockTurn(turn).build());
  }

  CompletableFuture<MutateReply> set(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    LeaderState leadership = group.leadership();
    long inode = request.getSetLock().getInode();
    if (leadership == null || inode <= 0) {
      return mutations.handle(group, request, deadline); // reports the error
    }
    FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(inode));
    FileLock change =
        request.getSetLock().getLock().toBuilder()
            .setSession(request.getTarget().getSession())
            .build();
    return leadership
        .locks()
        .begin(file, change, request.getLockYields())
        .thenCompose(
            admission ->
                switch (admission) {
                  case ADMITTED ->
                      CompletableFuture.completedFuture(request) // so that an exception ends it too
                          .thenCompose(admitted -> mutations.handle(group, admitted, deadline))
                          .whenComplete((reply, failure) -> leadership.locks().end(file, change));
                  case RETRY -> set(group, request, deadline);
                  case DENIED ->
                      request.getLockGraceMillis() > 0
                          ? setAfterGrace(group, request, deadline)
                          : mutations.reject(
                              group,
                              leadership,
                              request,
                              deadline,
                              new ErrorCodeException(ErrorCode.EAGAIN));
                });
  }

  private CompletableFuture<MutateReply> setAfterGrace(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    CompletableFuture<@Nullable Void> pause = new CompletableFuture<>();
    int millis = Math.min(request.getLockGraceMillis(), GRACE_MILLIS_MAX);
    timer.schedule(() -> pause.complete(null), millis, TimeUnit.MILLISECONDS);
    return pause.thenCompose(
        passed -> set(group, request.toBuilder().clearLockGraceMillis().build(), deadline));
  }
}
