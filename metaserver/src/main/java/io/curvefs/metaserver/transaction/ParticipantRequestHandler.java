package io.curvefs.metaserver.transaction;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.InlineUploadQueue;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.SessionEnd;
import io.curvefs.metaserver.state.HolderRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.state.TransactionLocks;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.supply.SpaceLender;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.GetInodeOrDentry;
import io.curvefs.proto.GetPendingAges;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Loan;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MoveIntoTrees;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Handles the requests that other metaservers send to a Raft group's leader. Never blocks.
 * Thread-safe.
 */
public final class ParticipantRequestHandler {
  private ParticipantRequestHandler() {}

  /**
   * Executes another server's request on a group that this server leads.
   *
   * @param readers the executor for large row scans
   */
  public static CompletableFuture<ParticipateReply> handle(
      MetadataRaftGroup group, ParticipateRequest request, Executor readers) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    LogEntry.Builder entry = LogEntry.newBuilder().setTime(request.getTime());
    return switch (request.getKindCase()) {
      case PREPARE -> {
        PrepareTransaction prepare = request.getPrepare();
        SessionId changer = request.getSession() == 0 ? null : new SessionId(request.getSession());
        if (changer != null) {
          leadership
              .removedNames()
              .add(
                  changer,
                  prepare.getFileSystem(),
                  prepare.getEffectsList(),
                  request.getRemovedNamesMillis());
        }
        yield toReply(
            group.propose(
                leadership,
                request.getTime(),
                prepare.toBuilder(),
                changer,
                request.getIsInScope()));
      }
      case FINISH -> propose(group, leadership, entry.setFinish(request.getFinish()));
      case CREATE_PARTITION ->
          propose(group, leadership, entry.setCreatePartition(request.getCreatePartition()));
      case FENCE_SMALL_WRITES ->
          propose(group, leadership, entry.setFenceSmallWrites(request.getFenceSmallWrites()));
      case ENABLE_PENDING_WRITES ->
          propose(
              group, leadership, entry.setEnablePendingWrites(request.getEnablePendingWrites()));
      case DROP_FILE_SYSTEM ->
          propose(group, leadership, entry.setDropFileSystem(request.getDropFileSystem()))
              .thenCompose(
                  reply ->
                      afterUploads(leadership, request.getDropFileSystem().getFileSystem(), reply));
      case EXPIRE_SESSION -> {
        SessionEnd end = new SessionEnd(group, leadership, request.getTime());
        yield toReply(
            request.getTimedOut()
                ? end.timedOut(request.getExpireSession(), request.getHost())
                : end.unmounted(request.getExpireSession()));
      }
      case LIST_ABSENT_HOLDERS ->
          group
              .readBarrier()
              .thenApplyAsync(
                  passed ->
                      ParticipateReply.newBuilder()
                          .addAllAbsentHolders(
                              HolderRows.list(group.rows(), request.getListAbsentHolders()))
                          .build(),
                  readers);
      case RELEASE_HOLDER ->
          group.storesHolders()
              ? toReply(
                  group.proposeNow(leadership, entry.setReleaseHolder(request.getReleaseHolder())))
              : CompletableFuture.completedFuture(ParticipateReply.getDefaultInstance());
      case STATUS ->
          group
              .barrier(leadership)
              .thenApply(passed -> status(group, leadership, request.getStatus()));
      case GET_INODE_OR_DENTRY ->
          group.readBarrier().thenCompose(passed -> readRow(group, request.getGetInodeOrDentry()));
      case MOVE_INTO_TREES -> moveIntoTrees(group, leadership, request.getMoveIntoTrees(), entry);
      case GET_SHARED_SLICES ->
          group
              .readBarrier()
              .thenApplyAsync(
                  passed -> group.clones().answer(group.rows(), request.getGetSharedSlices()),
                  readers);
      case GET_PENDING_AGES ->
          group
              .readBarrier()
              .thenApplyAsync(passed -> pendingAges(group, request.getGetPendingAges()), readers);
      case REQUEST_LOAN ->
          loan(SpaceLender.lend(group, leadership, request.getRequestLoan(), readers));
      case RENEW_LOANS -> loan(SpaceLender.renew(group, leadership, request.getRenewLoans()));
      case END_LOANS -> propose(group, leadership, entry.setEndLoans(request.getEndLoans()));
      case KIND_NOT_SET ->
          RpcErrors.failedWith(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the request");
    };
  }

  /**
   * Responds for a group that has been split. It was sealed without an unfinished transaction, so
   * it has nothing to finish, and a transaction that is still prepared elsewhere has not committed.
   */
  public static CompletableFuture<ParticipateReply> handleForRetired(ParticipateRequest request) {
    ParticipateReply.Builder reply = ParticipateReply.newBuilder();
    if (request.hasStatus()) {
      reply.setStatus(ParticipateReply.TransactionStatus.ABORTED);
    } else if (!request.hasFinish()) {
      return RpcErrors.failed(RpcErrors.retired(new RaftGroupId(request.getGroup())));
    }
    return CompletableFuture.completedFuture(reply.build());
  }

  private static ParticipateReply pendingAges(MetadataRaftGroup group, GetPendingAges ask) {
    long now = group.clockBounds().earliestMillis();
    try (RowSnapshot rows = group.raft().freezeRows()) {
      return ParticipateReply.newBuilder()
          .setPendingAges(new PendingWriteRows(rows, ask.getFileSystem()).describe(ask, now))
          .build();
    }
  }

  /** Delays a reply so that the coordinator's last sweep of the bucket follows every PUT. */
  private static CompletableFuture<ParticipateReply> afterUploads(
      LeaderState leadership, int fileSystem, ParticipateReply reply) {
    InlineUploadQueue queue = leadership.uploads().current(fileSystem);
    return queue == null
        ? CompletableFuture.completedFuture(reply)
        : queue.uploadsInFlight().thenApply(ended -> reply);
  }

  /**
   * The order of updates is known for one term, so a request is valid only in that term. It also
   * waits for a prepared rename, which sets the quotas of its plan when it finishes.
   */
  private static CompletableFuture<ParticipateReply> moveIntoTrees(
      MetadataRaftGroup group, LeaderState leadership, MoveIntoTrees move, LogEntry.Builder entry) {
    if (move.getTerm() != leadership.term()) {
      return CompletableFuture.completedFuture(
          ParticipateReply.newBuilder().setCurrentTerm(leadership.term()).build());
    }
    if (move.getInodesList().stream()
        .map(set -> RowKeys.inode(move.getFileSystem(), set.getInode()))
        .anyMatch(key -> TransactionLocks.isHeld(group.rows(), key))) {
      return RpcErrors.failedWith(ErrorCode.BUSY, "a transaction is changing an inode");
    }
    Mutation.Builder mutation = entry.getMutationBuilder().setFileSystem(move.getFileSystem());
    move.getInodesList().forEach(set -> mutation.addEffectsBuilder().setSetTrees(set));
    leadership.quotaUpdates().retire(move.getSourceAncestorsList());
    return leadership
        .quotaUpdates()
        .admit(
            move.getSourceGroup(), move.getSourceIndex(), () -> propose(group, leadership, entry));
  }

  private static CompletableFuture<ParticipateReply> loan(CompletableFuture<Loan> loan) {
    return loan.thenApply(made -> ParticipateReply.newBuilder().setLoan(made).build());
  }

  private static CompletableFuture<ParticipateReply> propose(
      MetadataRaftGroup group, LeaderState leadership, LogEntry.Builder entry) {
    return toReply(group.propose(leadership, entry.build()));
  }

  private static CompletableFuture<ParticipateReply> toReply(CompletableFuture<Outcome> outcome) {
    return outcome.thenApply(done -> ParticipateReply.newBuilder().setOutcome(done).build());
  }

  /**
   * The order of the checks matters: a transaction's decision is written to the rows before it
   * stops being undecided.
   */
  private static ParticipateReply status(
      MetadataRaftGroup group, LeaderState leadership, TransactionId id) {
    ParticipateReply.TransactionStatus status;
    if (leadership.isUndecided(id)) {
      status = ParticipateReply.TransactionStatus.RUNNING;
    } else if (group.rows().get(RowKeys.decision(id)) != null) {
      status = ParticipateReply.TransactionStatus.COMMITTED;
    } else {
      status = ParticipateReply.TransactionStatus.ABORTED;
    }
    return ParticipateReply.newBuilder().setStatus(status).build();
  }

  private static CompletableFuture<ParticipateReply> readRow(
      MetadataRaftGroup group, GetInodeOrDentry look) {
    NamespaceRows namespace = new NamespaceRows(group.rows(), look.getFileSystem());
    InodeId id = new InodeId(look.getInode());
    byte[] key =
        look.getName().isEmpty()
            ? RowKeys.inode(look.getFileSystem(), id.value())
            : RowKeys.dentry(look.getFileSystem(), id.value(), look.getName().toByteArray());
    if (TransactionLocks.isHeld(group.rows(), key)) {
      return RpcErrors.failedWith(ErrorCode.BUSY, "a transaction is changing it");
    }
    ParticipateReply.Builder reply = ParticipateReply.newBuilder();
    if (look.getName().isEmpty()) {
      Inode inode = namespace.inode(id);
      if (inode != null) {
        reply.setInode(inode);
      }
    } else {
      Dentry dentry = namespace.dentry(id, look.getName());
      if (dentry != null) {
        reply.setDentry(dentry);
      }
    }
    return CompletableFuture.completedFuture(reply.build());
  }
}
