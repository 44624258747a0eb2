package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.operation.CannotPlanYetException;
import io.curvefs.metaserver.operation.CompactChunkOperation;
import io.curvefs.metaserver.operation.CrossGroupReadException;
import io.curvefs.metaserver.operation.MutationPlan;
import io.curvefs.metaserver.operation.MutationPlanner;
import io.curvefs.metaserver.operation.ShortOfSpaceException;
import io.curvefs.metaserver.session.InodeLeaseTable.ChangeLeaseInfo;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.state.ChangedInodes;
import io.curvefs.metaserver.state.ChildRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.ReclaimableSpaceChecker;
import io.curvefs.metaserver.supply.SpaceBorrower.BorrowResult;
import io.curvefs.metaserver.transaction.LocalPlanningContext;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.Reserve;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.AppendPlacement;
import io.curvefs.space.VolumeSet;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Turns a client's request for a metadata change into a Raft entry, and returns the response.
 * Thread-safe.
 *
 * <p>Requests are executed optimistically. A request is first planned against the current rows, and
 * the resulting effects include the plan's preconditions. If a precondition no longer holds when
 * the entry is applied, the request is planned again. For example, if two mounts create the same
 * name exclusively, both plans may find it absent. The second entry then conflicts, and its new
 * plan fails with EEXIST.
 *
 * @param readers the executor for large reads
 * @param transactionThreads the executor for changes that wait for other groups; its threads are
 *     mostly blocked
 */
record MutationService(
    MutationQueue queue,
    PartitionPlacement placement,
    SessionAdmission admission,
    TransactionDriver transactions,
    Executor readers,
    Executor transactionThreads,
    BlockGroupAcquirer supply,
    ScheduledExecutorService timer) {
  /** Delay before a request checks again whether a transaction has released its rows. */
  private static final int LOCKED_PAUSE_MICROS = 500;

  CompletableFuture<MutateReply> handle(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    if (request.getSlot() < 0 || request.getSlot() >= ReplyCache.PER_SESSION_MAX) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "no such slot: " + request.getSlot());
    }
    return new InFlightMutation(group, request, deadline).start();
  }

  /** Fails a request without planning it, unless an earlier delivery of it was applied. */
  CompletableFuture<MutateReply> reject(
      MetadataRaftGroup group,
      LeaderState leadership,
      MutateRequest request,
      Deadline deadline,
      ErrorCodeException refusal) {
    InFlightMutation mutation = new InFlightMutation(group, request, deadline);
    return admission
        .admit(group, leadership, mutation.session)
        .thenCompose(admitted -> mutation.reject(leadership, refusal));
  }

  /** One in-flight request. */
  private final class InFlightMutation {
    private final MetadataRaftGroup group;
    private final MutateRequest request;
    private final Deadline deadline;
    private final RequestId id;
    private final int fileSystem;
    private final SessionId session;
    private final List<InlineBlock> inline;

    /**
     * Completes when this request no longer delays the next one that waits for it in the {@link
     * MutationQueue}.
     */
    private final CompletableFuture<@Nullable Void> finished = new CompletableFuture<>();

    /** The volumes that a client requesting blocks can write to. */
    private final VolumeSet volumes;

    /**
     * Whether more space has been requested because free space was insufficient or too fragmented.
     */
    private volatile boolean requestedMoreSpace;

    /**
     * Whether the request was already retried because blocks became free while no other group could
     * lend any.
     */
    private volatile boolean retriedAllocation;

    /** See {@link ChangeNoticeService#beforeChange}. */
    private volatile @Nullable Inode plannedOn;

    InFlightMutation(MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
      this.group = group;
      this.request = request;
      this.deadline = deadline;
      this.inline =
          request.hasCompact()
              ? request.getCompact().getInlineBlocksList()
              : request.getCommit().getInlineBlocksList();
      this.fileSystem = request.getTarget().getFileSystem();
      this.session = new SessionId(request.getTarget().getSession());
      this.volumes = VolumeSet.of(request.getReserve().getVolumesList());
      this.id =
          RequestId.newBuilder()
              .setSession(session.value())
              .setSlot(request.getSlot())
              .setSequence(request.getSequence())
              .build();
    }

    CompletableFuture<MutateReply> start() {
      CompletableFuture<?> earlier = queue.enqueue(request, finished);
      // A request that had to wait continues on the timer's thread. Otherwise each completion would
      // start the next request recursively, and a long queue could overflow the stack.
      CompletableFuture<MutateReply> reply =
          earlier.isDone()
              ? earlier.thenCompose(done -> firstAttempt())
              : earlier.thenComposeAsync(done -> firstAttempt(), timer);
      reply.whenComplete((result, failure) -> finished.complete(null));
      return reply;
    }

    private CompletableFuture<MutateReply> firstAttempt() {
      LeaderState leadership = group.leadership();
      if (!request.hasReserve() || leadership == null) {
        return attempt();
      }
      Reserve reserve = request.getReserve();
      VolumePool pool = new VolumePool(fileSystem, reserve.getPoolSet(), volumes);
      return supply
          .acquireForLargeFile(group, leadership, pool, AllocationRequest.runBlocksOf(reserve))
          .thenCompose(done -> attempt());
    }

    CompletableFuture<MutateReply> attempt() {
      if (deadline.hasPassed()) {
        return RpcErrors.failedWith(ErrorCode.BUSY, "the request timed out");
      }
      LeaderState leadership = group.leadership();
      if (leadership == null) {
        return CompletableFuture.failedFuture(new NotLeaderException(null));
      }
      MutationPlan plan;
      long epoch = 0;
      try {
        Outcome answered = ReplyCache.lookUp(group.rows(), id);
        if (answered != null) {
          return conclude(leadership, answered);
        }
        requireCurrentPlacement();
        leadership.refusals().requireNotRefused(request);
        leadership.sentRefusals().requireNotRefused(request);
        if (request.hasCompact()) {
          CompactChunkOperation.requireUnchanged(
              request.getCompact(), new NamespaceRows(group.rows(), fileSystem));
        }
        plan =
            MutationPlanner.plan(
                request, new LocalPlanningContext(group, leadership, placement, request));
        if (plan.needsRenameLock() || !isLocal(plan)) {
          return acrossGroups(leadership);
        }
        if (!inline.isEmpty()) {
          epoch = placement.smallWritesEpoch(fileSystem, group.id());
          leadership.uploads().reserve(id, fileSystem, epoch, inline, request.getDeferUpload());
        }
      } catch (ErrorCodeException e) {
        return reject(leadership, e);
      } catch (CrossGroupReadException e) {
        return acrossGroups(leadership);
      } catch (ShortOfSpaceException e) {
        return retryWithMoreSpace(leadership, e);
      } catch (CannotPlanYetException e) {
        return retryLater();
      }
      leadership
          .removedNames()
          .add(session, fileSystem, effects(plan), request.getRemovedNamesMillis());
      SessionOpenInodeTracker.FileKey created = openBeforeOthersSeeIt(leadership, plan);
      plannedOn = ChangeNoticeService.beforeChange(group, leadership, request);
      return group
          .propose(
              leadership,
              Objects.requireNonNullElse(plan.time(), request.getTime()),
              mutation(leadership, plan).setSmallWritesEpoch(epoch),
              ChangedInodes.areInScope(request, effects(plan)) ? session : null,
              request.getLease(),
              deadline)
          .whenComplete(
              (changed, failure) -> {
                if (!inline.isEmpty()) {
                  leadership.uploads().release(id, failure == null);
                }
                if (failure == null && request.getSetAttributes().hasKeep()) {
                  // This call makes the leader find the inline blocks that the change has moved.
                  var unused = leadership.uploads().current(fileSystem);
                }
                closeUnlessApplied(leadership, created, changed == null ? null : changed.outcome());
              })
          .thenCompose(changed -> conclude(leadership, changed.outcome(), changed.leaseInfo()));
    }

    /**
     * A mount can learn of a split before this server does. A plan would then take the child's own
     * partitions for those of another group.
     */
    private void requireCurrentPlacement() throws ErrorCodeException {
      if (!placement.fileSystem(fileSystem).getPartitionGroupsList().contains(group.id().value())
          && !ChildRows.ancestors(group.rows()).isEmpty()) {
        throw new ErrorCodeException(
            ErrorCode.BUSY, "the partitions of group " + group.id() + " are not known here yet");
      }
    }

    private Mutation.Builder mutation(LeaderState leadership, MutationPlan plan) {
      Mutation.Builder mutation =
          TransactionDriver.mutation(plan, request, id, effects(plan))
              .setVersionEpoch(leadership.versionEpoch(request.getTarget().getFileSystem()));
      // A row in this group is returned as it is after applying, not as planned.
      return plan.replyInode() == null ? mutation : mutation.clearReplyValue();
    }

    private static List<Effect> effects(MutationPlan plan) {
      List<Effect> effects = new ArrayList<>(plan.steps().size());
      for (MutationPlan.PartitionEffect step : plan.steps()) {
        effects.add(step.effect());
      }
      return effects;
    }

    private boolean isLocal(MutationPlan plan) throws ErrorCodeException {
      for (MutationPlan.PartitionEffect step : plan.steps()) {
        if (step.partition() == MutationPlan.LOCAL_GROUP) {
          continue;
        }
        RaftGroupId home = placement.groupOf(fileSystem, step.partition());
        if (!home.equals(group.id())) {
          return false;
        }
      }
      return true;
    }

    private CompletableFuture<MutateReply> retryWithMoreSpace(
        LeaderState leadership, ShortOfSpaceException shortage) {
      VolumePool pool = new VolumePool(fileSystem, shortage.poolSet(), volumes);
      boolean moving = request.getReserve().getMoving();
      if (moving && requestedMoreSpace) {
        // More space was already acquired for this move. If it is still too fragmented, another
        // attempt will not help.
        return rejectForNoSpace(leadership, pool, shortage.blocks(), BorrowResult.NONE);
      }
      requestedMoreSpace = true;
      return (moving
              ? supply.acquireBlockGroups(group, leadership, pool, shortage.blocks())
              : supply.acquire(group, leadership, pool, shortage.blocks()))
          .thenCompose(
              supplied -> {
                boolean free = leadership.space().free(pool) >= shortage.blocks();
                boolean came = supplied == BorrowResult.SOME;
                boolean again = !came && free && !moving && !retriedAllocation;
                // only once, because the free blocks may be too fragmented
                retriedAllocation |= again;
                return came || again
                    ? attempt()
                    : rejectForNoSpace(leadership, pool, shortage.blocks(), supplied);
              });
    }

    private CompletableFuture<MutateReply> rejectForNoSpace(
        LeaderState leadership, VolumePool pool, int blocks, BorrowResult supplied) {
      return CompletableFuture.supplyAsync(
              () -> noSpaceError(leadership, pool, blocks, supplied), readers)
          .thenCompose(refusal -> reject(leadership, refusal));
    }

    private ErrorCodeException noSpaceError(
        LeaderState leadership, VolumePool pool, int blocks, BorrowResult supplied) {
      leadership.backupSpace().requestRelease(pool);
      if (supplied == BorrowResult.SOON) {
        return new ErrorCodeException(ErrorCode.SPACE_QUARANTINED);
      }
      boolean isHeldOpen;
      try (RowSnapshot now = group.raft().freezeRows()) {
        ReclaimableSpaceChecker reclaimable =
            new ReclaimableSpaceChecker(now, group.rows(), leadership.opens(), pool);
        boolean cameFree = !request.getReserve().getMoving() && reclaimable.hasFree(blocks);
        if (cameFree || reclaimable.hasPendingFrees() || reclaimable.isReserved()) {
          return new ErrorCodeException(ErrorCode.SPACE_QUARANTINED);
        }
        isHeldOpen = supplied == BorrowResult.HELD_OPEN || reclaimable.isHeldOpen();
      }
      return new ErrorCodeException(
          isHeldOpen ? ErrorCode.SPACE_HELD_OPEN : ErrorCode.ENOSPC,
          "no space left on the volumes of pool set '" + pool.poolSet() + "'");
    }

    private CompletableFuture<MutateReply> acrossGroups(LeaderState leadership) {
      if (!inline.isEmpty()) {
        // Inline data is declined here, because a transaction would bypass both SmallWritesFence
        // and the budget for inline blocks.
        return reject(
            leadership,
            new ErrorCodeException(ErrorCode.INLINE_DECLINED, "the file is in another group"));
      }
      return transactions
          .run(group, leadership, request, id, deadline, transactionThreads)
          .thenCompose(changed -> conclude(leadership, changed.outcome(), changed.leaseInfo()))
          .exceptionallyCompose(
              failure ->
                  RpcErrors.unwrap(failure) instanceof ErrorCodeException refused
                          && refused.errorCode().isErrno()
                      ? reject(leadership, refused)
                      : CompletableFuture.failedFuture(failure));
    }

    private CompletableFuture<MutateReply> conclude(LeaderState leadership, Outcome outcome) {
      return conclude(leadership, outcome, ChangeLeaseInfo.NONE);
    }

    /**
     * Responds or retries, depending on the outcome.
     *
     * @param leaseInfo the lease information to return to the session if inodes have changed
     */
    private CompletableFuture<MutateReply> conclude(
        LeaderState leadership, Outcome outcome, ChangeLeaseInfo leaseInfo) {
      return switch (outcome.getKind()) {
        case APPLIED, REPEATED -> {
          if (outcome.hasInode()) {
            openIfRequested(leadership, outcome.getInode());
            leadership.uploadWaiters().onChanged(fileSystem, outcome.getInode());
          }
          if (outcome.getKind() == Outcome.Kind.APPLIED) {
            leadership.appends().onApplied(request, outcome.getInode());
          }
          touchIfCommitted(leadership, outcome.getInode().getLength());
          yield CompletableFuture.completedFuture(
              reply(outcome, leaseInfo)
                  .setNotice(
                      ChangeNoticeService.afterChange(leadership, request, plannedOn, outcome))
                  .mergeFrom(leadership.intentReply(request, outcome, group))
                  .setLowSpace(isScarce(leadership, outcome))
                  .setForegroundLoad(request.hasRemoveEntries() && group.foreground().isPresent())
                  .build());
        }
        case CONFLICT -> attempt();
        case LOCKED -> retryLater();
        case UNKNOWN_SESSION ->
            admission.admit(group, leadership, session).thenCompose(admitted -> attempt());
        case MISORDERED -> RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "the slot has moved on");
        case MORE, SEALED, UNRECOGNIZED ->
            CompletableFuture.failedFuture(
                new IllegalStateException("not an outcome of a mutation: " + outcome.getKind()));
      };
    }

    private CompletableFuture<MutateReply> retryLater() {
      CompletableFuture<@Nullable Void> pause = new CompletableFuture<>();
      timer.schedule(() -> pause.complete(null), LOCKED_PAUSE_MICROS, TimeUnit.MICROSECONDS);
      return pause.thenCompose(passed -> attempt());
    }

    /**
     * Responds with an errno, after verifying two things. First, this server must still have been
     * the leader when it read the rows. Second, the error must not be the result of an earlier
     * delivery of the same request. For example, a retried mkdir whose first delivery was applied
     * gets the original reply instead of EEXIST.
     */
    private CompletableFuture<MutateReply> reject(
        LeaderState leadership, ErrorCodeException refusal) {
      leadership.refusals().record(request, refusal);
      // Let the next queued request start now, so that the requests that lose a race can share one
      // read barrier.
      finished.complete(null);
      return group
          .barrier(leadership)
          .thenCompose(
              passed -> {
                Outcome answered = ReplyCache.lookUp(group.rows(), id);
                if (answered != null && answered.getKind() == Outcome.Kind.REPEATED) {
                  return CompletableFuture.completedFuture(
                      replayedReply(answered).toBuilder()
                          .mergeFrom(leadership.intentReply(request, answered, group))
                          .build());
                }
                leadership.sentRefusals().record(request, refusal);
                return RpcErrors.failed(refusal);
              });
    }

    /**
     * Returns whether free blocks are scarce in the pool of a reservation, and requests more in
     * advance.
     */
    private boolean isScarce(LeaderState leadership, Outcome outcome) {
      VolumePool whole =
          outcome.getReservedCount() == 0
              ? null
              : leadership.space().poolOf(fileSystem, outcome.getReserved(0).getAddress());
      if (whole == null) {
        return false;
      }
      VolumePool pool = new VolumePool(fileSystem, whole.poolSet(), volumes);
      supply.acquireInAdvance(group, leadership, pool);
      return leadership.space().isScarce(pool, request.getReserve().getBlocks());
    }

    private SessionOpenInodeTracker.@Nullable FileKey openBeforeOthersSeeIt(
        LeaderState leadership, MutationPlan plan) {
      return plan.replyValue() == null ? null : openIfRequested(leadership, plan.replyValue());
    }

    /**
     * Undoes the open of a file whose creation was not applied, because replanning allocates
     * another ID. If the entry's outcome is unknown, the term has ended and the table is discarded
     * anyway.
     */
    private void closeUnlessApplied(
        LeaderState leadership,
        SessionOpenInodeTracker.@Nullable FileKey created,
        @Nullable Outcome outcome) {
      if (created != null && (outcome == null || outcome.getKind() != Outcome.Kind.APPLIED)) {
        leadership.opens().close(created, session, request.getCreate().getOpenNumber());
      }
    }

    /**
     * Records the new file as open and returns it, or returns null if the request did not ask to
     * open it.
     */
    private SessionOpenInodeTracker.@Nullable FileKey openIfRequested(
        LeaderState leadership, Inode inode) {
      long number = request.getCreate().getOpenNumber();
      if (number == 0) {
        return null;
      }
      SessionOpenInodeTracker.FileKey file =
          new SessionOpenInodeTracker.FileKey(fileSystem, new InodeId(inode.getId()));
      leadership.opens().open(file, session, number);
      return file;
    }

    private void touchIfCommitted(LeaderState leadership, long length) {
      if (request.hasCommit() && !request.getSnapshotJob()) {
        CommitExtents commit = request.getCommit();
        long offset = commit.getAppend() ? Math.max(0, AppendPlacement.offset(commit, length)) : 0;
        for (ChunkExtents chunk :
            commit.getAppend()
                ? AppendPlacement.at(offset, commit).chunks()
                : commit.getChunksList()) {
          leadership
              .compactions()
              .add(
                  new LeaderState.TouchedChunk(
                      fileSystem, new InodeId(commit.getInode()), chunk.getIndex()));
        }
      }
    }
  }

  /** The reply to a request that was applied earlier. */
  static MutateReply replayedReply(Outcome outcome) {
    return reply(outcome, ChangeLeaseInfo.NONE).build();
  }

  private static MutateReply.Builder reply(Outcome outcome, ChangeLeaseInfo leaseInfo) {
    MutateReply.Builder reply = MutateReply.newBuilder();
    if (outcome.getKind() == Outcome.Kind.REPEATED) {
      reply.setChangedBefore(true);
    } else {
      leaseInfo.changed().forEach(inode -> reply.addChanged(inode.value()));
      leaseInfo.notLeased().forEach(inode -> reply.addNotLeased(inode.value()));
      reply.setLease(leaseInfo.lease());
      if (outcome.getInode().getPendingCount() > 0) {
        // As in ReadLeaseGranter, an inode with pending marks is not leased.
        reply.addNotLeased(outcome.getInode().getId());
      }
    }
    if (outcome.hasInode()) {
      reply.setInode(outcome.getInode());
    }
    if (outcome.hasPreviousDataVersion()) {
      reply.setPreviousDataVersion(outcome.getPreviousDataVersion());
    }
    if (outcome.hasParent()) {
      reply.setParent(outcome.getParent());
    }
    return reply.addAllReserved(outcome.getReservedList()).setNumber(outcome.getNumber());
  }
}
