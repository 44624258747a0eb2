package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.operation.FileLockOperation;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.GetLocks;
import io.curvefs.proto.HeldLocks;
import io.curvefs.proto.LockTurn;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Passes lock changes and waits through the leader's lock queues. A delegation says nothing about
 * the locks that its mount has granted, so it never denies a non-blocking request and is never
 * listed: such requests wait for its return. Never blocks. Thread-safe.
 */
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
    CompletableFuture<LockTurn> turn;
    if (wanted.getDelegation()) {
      if (leadership.locks().hasWaiters(file)) {
        leadership.delegations().recall(file);
      }
      turn =
          leadership
              .delegations()
              .awaitRecall(file)
              .thenApply(isRecalled -> isRecalled ? LockTurn.YOUR_TURN : LockTurn.POLL_AGAIN);
    } else {
      turn = leadership.locks().await(file, wanted);
      leadership.delegations().recall(file);
    }
    return turn.thenApply(answer -> ReadReply.newBuilder().setLockTurn(answer).build());
  }

  /** Returns a file's locks, which {@code read} reads from the rows. */
  CompletableFuture<ReadReply> list(
      MetadataRaftGroup group,
      ReadRequest request,
      Deadline deadline,
      Supplier<CompletableFuture<ReadReply>> read) {
    return read.get()
        .thenCompose(
            reply -> {
              if (!LockList.isDelegated(reply.getLocksList())) {
                return CompletableFuture.completedFuture(reply);
              }
              InodeId inode = new InodeId(request.getGetLocks().getInode());
              FileKey file = new FileKey(request.getTarget().getFileSystem(), inode);
              return afterReturn(group, file, deadline, () -> list(group, request, deadline, read));
            });
  }

  /** Recalls a delegation, and continues when it has ended. Fails with BUSY, which mounts retry. */
  private static <T> CompletableFuture<T> afterReturn(
      MetadataRaftGroup group,
      FileKey file,
      Deadline deadline,
      Supplier<CompletableFuture<T>> next) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    CompletableFuture<Boolean> returned = leadership.delegations().awaitReturn(file);
    leadership.delegations().recall(file);
    if (!LockList.isDelegated(row(group, file).getLocksList())) {
      return next.get();
    }
    return returned.thenCompose(
        isReturned ->
            isReturned && !deadline.hasPassed()
                ? next.get()
                : RpcErrors.failedWith(
                    ErrorCode.BUSY,
                    "another mount manages the locks of inode %s and does not respond"
                        .formatted(file.inode())));
  }

  private static HeldLocks row(MetadataRaftGroup group, FileKey file) {
    return FileLockRows.row(group.rows(), file.fileSystem(), file.inode().value());
  }

  CompletableFuture<MutateReply> set(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    LeaderState leadership = group.leadership();
    long inode = request.getSetLock().getInode();
    if (leadership == null || inode <= 0) {
      return mutations.handle(group, request, deadline); // reports the error
    }
    FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(inode));
    if (request.hasDelegate()) {
      return delegateOrSet(group, leadership, file, request, deadline);
    }
    CompletableFuture<MutateReply> reply = setInOrder(group, leadership, file, request, deadline);
    if (!request.hasReturnDelegation()) {
      return reply;
    }
    return reply.thenApply(
        applied -> {
          leadership.delegations().returned(file);
          return applied.toBuilder().setDelegationReturned(true).build();
        });
  }

  private CompletableFuture<MutateReply> delegateOrSet(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileKey file,
      MutateRequest request,
      Deadline deadline) {
    FileLock delegation =
        LockList.delegation(request.getTarget().getSession(), request.getDelegate().getId()).get(0);
    HeldLocks row = row(group, file);
    CompletableFuture<MutateReply> reply;
    if (row.getLocksList().contains(delegation)) {
      reply = mutations.handle(group, request, deadline);
    } else if (!leadership.delegations().isRecalled(file)
        && FileLockOperation.mayDelegate(row, request)
        && leadership.locks().beginDelegation(file, delegation)) {
      reply = propose(group, leadership, file, delegation, request, deadline);
    } else {
      reply = setInOrder(group, leadership, file, request, deadline);
    }
    // A stored reply does not say whether it delegated, but the row does: only the sender's return
    // or the loss of its locks removes the delegation.
    return reply.thenApply(
        applied -> {
          HeldLocks now = row(group, file);
          boolean isDelegated =
              now.getLocksList().contains(delegation) || now.getExpiredList().contains(delegation);
          return applied.toBuilder().setDelegated(isDelegated).build();
        });
  }

  private CompletableFuture<MutateReply> setInOrder(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileKey file,
      MutateRequest request,
      Deadline deadline) {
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
                      propose(
                          group,
                          leadership,
                          file,
                          change,
                          request.toBuilder().clearDelegate().build(),
                          deadline);
                  case RETRY -> set(group, request, deadline);
                  case DELEGATED ->
                      afterReturn(group, file, deadline, () -> set(group, request, deadline));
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

  private CompletableFuture<MutateReply> propose(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileKey file,
      FileLock admitted,
      MutateRequest request,
      Deadline deadline) {
    return CompletableFuture.completedFuture(request) // so that an exception ends it too
        .thenCompose(same -> mutations.handle(group, same, deadline))
        .whenComplete((reply, failure) -> leadership.locks().end(file, admitted));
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
