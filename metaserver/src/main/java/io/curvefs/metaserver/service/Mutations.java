package io.curvefs.metaserver.service;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.group.Placement;
import io.curvefs.metaserver.operation.CannotPlanYetException;
import io.curvefs.metaserver.operation.CompactOperation;
import io.curvefs.metaserver.operation.LooksElsewhereException;
import io.curvefs.metaserver.operation.Plan;
import io.curvefs.metaserver.operation.Planner;
import io.curvefs.metaserver.operation.ShortOfSpaceException;
import io.curvefs.metaserver.partition.Namespace;
import io.curvefs.metaserver.partition.Slots;
import io.curvefs.metaserver.session.LeaseTable;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.metaserver.space.Pool;
import io.curvefs.metaserver.store.StateStore;
import io.curvefs.metaserver.supply.Loans;
import io.curvefs.metaserver.supply.RestingSpace;
import io.curvefs.metaserver.supply.SpaceSupply;
import io.curvefs.metaserver.transaction.GroupSurroundings;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RequestId;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.space.VolumeSet;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Executes namespace changes optimistically. A request is planned on the current rows, and its
 * effects carry the plan's preconditions. If one fails, the state has changed and the request is
 * replanned. Thread-safe.
 */
final class Mutations {
  /** Delay before a request checks again whether a transaction has released its rows. */
  private static final int LOCKED_PAUSE_MICROS = 500;

  /** Empty lease information, for changes whose leases were all recalled beforehand. */
  private static final LeaseTable.Told NOBODY_TOLD = new LeaseTable.Told(List.of(), 0, List.of());

  private final Placement placement;
  private final Admission admission;
  private final TransactionDriver transactions;
  private final Executor readers;
  private final Executor transactionThreads;
  private final SpaceSupply supply;
  private final ScheduledExecutorService timer;

  /**
   * Creates the service.
   *
   * @param readers the executor for large reads
   * @param transactionThreads the executor for changes that wait for other groups; its threads are
   *     mostly blocked
   */
  Mutations(
      Placement placement,
      Admission admission,
      TransactionDriver transactions,
      Executor readers,
      Executor transactionThreads,
      SpaceSupply supply,
      ScheduledExecutorService timer) {
    this.placement = placement;
    this.admission = admission;
    this.transactions = transactions;
    this.readers = readers;
    this.transactionThreads = transactionThreads;
    this.supply = supply;
    this.timer = timer;
  }

  CompletableFuture<MutateReply> handle(DataGroup group, MutateRequest request, Deadline deadline) {
    if (request.getSlot() < 0 || request.getSlot() >= Slots.PER_SESSION_MAX) {
      return RefusalReply.refused(Refusal.BAD_REQUEST, "no such slot: " + request.getSlot());
    }
    return new Request(group, request, deadline).attempt();
  }

  /** One in-flight request. */
  private final class Request {
    private final DataGroup group;
    private final MutateRequest request;
    private final Deadline deadline;
    private final RequestId id;
    private final int fileSystem;
    private final SessionId session;

    /** The volumes that a client requesting blocks can write to. */
    private final VolumeSet volumes;

    /**
     * Whether more space has been requested because free space was insufficient or too fragmented.
     */
    private volatile boolean askedForMore;

    /**
     * Whether the request was already retried because blocks became free while no other group could
     * lend any.
     */
    private volatile boolean lookedAgain;

    Request(DataGroup group, MutateRequest request, Deadline deadline) {
      this.group = group;
      this.request = request;
      this.deadline = deadline;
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

    CompletableFuture<MutateReply> attempt() {
      if (deadline.hasPassed()) {
        return RefusalReply.refused(Refusal.BUSY, "the request timed out");
      }
      Leadership leadership = group.leadership();
      if (leadership == null) {
        return CompletableFuture.failedFuture(new NotLeaderException(null));
      }
      Plan plan;
      try {
        Outcome answered = Slots.answered(group.rows(), id);
        if (answered != null) {
          return conclude(leadership, answered);
        }
        if (request.hasCompact()) {
          CompactOperation.requireUnchanged(
              request.getCompact(), new Namespace(group.rows(), fileSystem));
        }
        plan =
            Planner.plan(
                request,
                new GroupSurroundings(
                    group, leadership, placement, fileSystem, session.value(), request.getTime()));
        if (plan.needsRenameLock() || !livesHere(plan)) {
          return acrossGroups(leadership);
        }
      } catch (RefusedException e) {
        return refuse(leadership, e);
      } catch (LooksElsewhereException e) {
        return acrossGroups(leadership);
      } catch (ShortOfSpaceException e) {
        return onceThereIsSpace(leadership, e);
      } catch (CannotPlanYetException e) {
        return later();
      }
      OpenTable.File created = openBeforeOthersSeeIt(leadership, plan);
      return group
          .propose(
              leadership,
              request.getTime(),
              mutation(leadership, plan),
              session,
              request.getLease(),
              deadline)
          .whenComplete(
              (changed, failure) ->
                  closeUnlessApplied(
                      leadership, created, changed == null ? null : changed.outcome()))
          .thenCompose(changed -> conclude(leadership, changed.outcome(), changed.told()));
    }

    private Mutation.Builder mutation(Leadership leadership, Plan plan) {
      Mutation.Builder mutation =
          TransactionDriver.mutation(plan, request, id, effects(plan))
              .setEra(placement.haveEras() ? leadership.era() : 0);
      // A row in this group is returned as it is after applying, not as planned.
      return plan.replyInode() == null ? mutation : mutation.clearReplyValue();
    }

    private static List<Effect> effects(Plan plan) {
      List<Effect> effects = new ArrayList<>(plan.steps().size());
      for (Plan.Step step : plan.steps()) {
        effects.add(step.effect());
      }
      return effects;
    }

    private boolean livesHere(Plan plan) throws RefusedException {
      for (Plan.Step step : plan.steps()) {
        if (step.partition() == Plan.HERE) {
          continue;
        }
        GroupId home = placement.groupOf(fileSystem, step.partition());
        if (!home.equals(group.id())) {
          return false;
        }
      }
      return true;
    }

    private CompletableFuture<MutateReply> onceThereIsSpace(
        Leadership leadership, ShortOfSpaceException lack) {
      Pool pool = new Pool(fileSystem, lack.poolSet(), volumes);
      boolean moving = request.getReserve().getMoving();
      if (moving && askedForMore) {
        // Space that is still too fragmented will stay so.
        return refuseForLack(leadership, pool, lack.blocks(), Loans.Supplied.NONE);
      }
      askedForMore = true;
      return (moving
              ? supply.moreBlockGroups(group, leadership, pool, lack.blocks())
              : supply.more(group, leadership, pool, lack.blocks()))
          .thenCompose(
              supplied -> {
                boolean free = leadership.space().free(pool) >= lack.blocks();
                boolean came = supplied == Loans.Supplied.SOME;
                boolean again = !came && free && !moving && !lookedAgain;
                lookedAgain |= again; // only once, because the free blocks may be too fragmented
                return came || again
                    ? attempt()
                    : refuseForLack(leadership, pool, lack.blocks(), supplied);
              });
    }

    private CompletableFuture<MutateReply> refuseForLack(
        Leadership leadership, Pool pool, int blocks, Loans.Supplied supplied) {
      return CompletableFuture.supplyAsync(() -> lack(leadership, pool, blocks, supplied), readers)
          .thenCompose(refusal -> refuse(leadership, refusal));
    }

    private RefusedException lack(
        Leadership leadership, Pool pool, int blocks, Loans.Supplied supplied) {
      if (supplied == Loans.Supplied.SOON) {
        return new RefusedException(Refusal.SPACE_RESTS);
      }
      boolean isHeldOpen;
      try (StateStore.FrozenRows now = group.raft().freezeRows()) {
        RestingSpace resting = new RestingSpace(now, leadership.opens(), pool);
        boolean cameFree = !request.getReserve().getMoving() && resting.hasFree(blocks);
        if (cameFree || resting.isThere() || resting.isReserved()) {
          return new RefusedException(Refusal.SPACE_RESTS);
        }
        isHeldOpen = supplied == Loans.Supplied.HELD_OPEN || resting.isHeldOpen();
      }
      return new RefusedException(
          isHeldOpen ? Refusal.SPACE_HELD_OPEN : Refusal.ENOSPC,
          "no space left on the volumes of pool set '" + pool.poolSet() + "'");
    }

    private CompletableFuture<MutateReply> acrossGroups(Leadership leadership) {
      CompletableFuture<Outcome> done = new CompletableFuture<>();
      try {
        transactionThreads.execute(() -> runAcrossGroups(leadership, done));
      } catch (RejectedExecutionException e) { // the queue is full
        return CompletableFuture.failedFuture(e);
      }
      return done.thenCompose(outcome -> conclude(leadership, outcome))
          .exceptionallyCompose(
              failure ->
                  RefusalReply.unwrap(failure) instanceof RefusedException refused
                          && refused.refusal().isErrno()
                      ? refuse(leadership, refused)
                      : CompletableFuture.failedFuture(failure));
    }

    private void runAcrossGroups(Leadership leadership, CompletableFuture<Outcome> done) {
      try {
        if (deadline.hasPassed()) { // the client has already retried
          throw new RefusedException(Refusal.BUSY, "the request timed out");
        }
        done.complete(transactions.run(group, leadership, request, id, deadline));
      } catch (RefusedException | NotLeaderException | RuntimeException e) {
        done.completeExceptionally(e);
      }
    }

    private CompletableFuture<MutateReply> conclude(Leadership leadership, Outcome outcome) {
      return conclude(leadership, outcome, NOBODY_TOLD);
    }

    /**
     * Responds or retries, depending on the outcome.
     *
     * @param told the lease information to return to the session if inodes have changed
     */
    private CompletableFuture<MutateReply> conclude(
        Leadership leadership, Outcome outcome, LeaseTable.Told told) {
      return switch (outcome.getKind()) {
        case APPLIED, REPEATED -> {
          if (outcome.hasInode()) {
            openIfAsked(leadership, outcome.getInode());
          }
          touchIfCommitted(leadership);
          yield CompletableFuture.completedFuture(
              reply(outcome, told).setScarce(isScarce(leadership, outcome)).build());
        }
        case CONFLICT -> attempt();
        case LOCKED -> later();
        case UNKNOWN_SESSION ->
            admission.admit(group, leadership, session).thenCompose(admitted -> attempt());
        case MISORDERED -> RefusalReply.refused(Refusal.BAD_REQUEST, "the slot has moved on");
        case MORE, UNRECOGNIZED ->
            CompletableFuture.failedFuture(
                new IllegalStateException("not an outcome of a mutation: " + outcome.getKind()));
      };
    }

    private CompletableFuture<MutateReply> later() {
      CompletableFuture<@Nullable Void> pause = new CompletableFuture<>();
      timer.schedule(() -> pause.complete(null), LOCKED_PAUSE_MICROS, TimeUnit.MICROSECONDS);
      return pause.thenCompose(passed -> attempt());
    }

    /**
     * Responds with an errno after verifying that this server was still the leader when it read the
     * rows, and that the error was not caused by an earlier, already applied delivery of the same
     * request.
     */
    private CompletableFuture<MutateReply> refuse(Leadership leadership, RefusedException refusal) {
      return group
          .barrier(leadership)
          .thenCompose(
              passed -> {
                Outcome answered = Slots.answered(group.rows(), id);
                return answered != null && answered.getKind() == Outcome.Kind.REPEATED
                    ? CompletableFuture.completedFuture(repeated(answered))
                    : RefusalReply.failed(refusal);
              });
    }

    /**
     * Returns whether free blocks are scarce in the pool of a reservation, and requests more in
     * advance.
     */
    private boolean isScarce(Leadership leadership, Outcome outcome) {
      Pool whole =
          outcome.getReservedCount() == 0
              ? null
              : leadership.space().poolOf(fileSystem, outcome.getReserved(0).getAddress());
      if (whole == null) {
        return false;
      }
      Pool pool = new Pool(fileSystem, whole.poolSet(), volumes);
      supply.ahead(group, leadership, pool);
      return leadership.space().isScarce(pool, request.getReserve().getBlocks());
    }

    private OpenTable.@Nullable File openBeforeOthersSeeIt(Leadership leadership, Plan plan) {
      return plan.replyValue() == null ? null : openIfAsked(leadership, plan.replyValue());
    }

    /**
     * Undoes the open of a file whose creation was not applied, because replanning allocates
     * another ID. If the entry's outcome is unknown, the term has ended and the table is discarded
     * anyway.
     */
    private void closeUnlessApplied(
        Leadership leadership, OpenTable.@Nullable File created, @Nullable Outcome outcome) {
      if (created != null && (outcome == null || outcome.getKind() != Outcome.Kind.APPLIED)) {
        leadership.opens().close(created, session, request.getCreate().getOpenNumber());
      }
    }

    /**
     * Records the new file as open and returns it, or returns null if the request did not ask to
     * open it.
     */
    private OpenTable.@Nullable File openIfAsked(Leadership leadership, Inode inode) {
      long number = request.getCreate().getOpenNumber();
      if (number == 0) {
        return null;
      }
      OpenTable.File file = new OpenTable.File(fileSystem, new InodeId(inode.getId()));
      leadership.opens().open(file, session, number);
      return file;
    }

    private void touchIfCommitted(Leadership leadership) {
      if (request.hasCommit()) {
        for (ChunkExtents chunk : request.getCommit().getChunksList()) {
          leadership.touch(
              new Leadership.TouchedChunk(
                  fileSystem, new InodeId(request.getCommit().getInode()), chunk.getIndex()));
        }
      }
    }
  }

  /** The reply to a request that was applied earlier. */
  static MutateReply repeated(Outcome outcome) {
    return reply(outcome, NOBODY_TOLD).build();
  }

  private static MutateReply.Builder reply(Outcome outcome, LeaseTable.Told told) {
    MutateReply.Builder reply = MutateReply.newBuilder();
    if (outcome.getKind() == Outcome.Kind.REPEATED) {
      reply.setChangedBefore(true);
    } else {
      told.changed().forEach(inode -> reply.addChanged(inode.value()));
      told.refused().forEach(inode -> reply.addNotLeased(inode.value()));
      reply.setLease(told.lease());
    }
    if (outcome.hasInode()) {
      reply.setInode(outcome.getInode());
    }
    if (outcome.hasParent()) {
      reply.setParent(outcome.getParent());
    }
    return reply.addAllReserved(outcome.getReservedList()).setNumber(outcome.getNumber());
  }
}
