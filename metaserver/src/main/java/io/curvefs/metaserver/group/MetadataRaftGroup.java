package io.curvefs.metaserver.group;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.raft.LeadershipListener;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.session.InodeChange;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.RecallCounters;
import io.curvefs.metaserver.session.RecentRefusals;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.ChangedInodes;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.MutationOrBuilder;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.FormatVersion;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntPredicate;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A data group as seen by this server. Thread-safe. */
public final class MetadataRaftGroup {
  /**
   * Maximum wait for lease recalls in a transaction: its locks block other requests, and a lease
   * holder may not respond.
   */
  private static final Duration RECALL_TIMEOUT = Duration.ofMillis(300);

  private static final Outcome CONFLICT =
      Outcome.newBuilder().setKind(Outcome.Kind.CONFLICT).build();

  private final RaftGroupReplica<Outcome> raft;
  private final ForegroundLoad foreground;
  private final CommittedTransactions committed;
  private final RecentClones clones;
  private final RecentRefusals sentRefusals = new RecentRefusals();
  private final Scheduler scheduler;
  private final ClockJumpFilter clockBounds;
  private final IntSupplier formatVersion;
  private final LongAdder requests = new LongAdder();
  private final PartitionRequestCounters partitionRequests = new PartitionRequestCounters();
  private final LongAdder kernelNameWaits = new LongAdder();
  private final RecallCounters recalls = new RecallCounters();

  /** Null while this server does not lead, and for ever once the group is sealed. */
  private final AtomicReference<@Nullable LeaderState> leadership = new AtomicReference<>();

  private volatile Runnable leadershipListener = () -> {};

  /**
   * Wraps a Raft group.
   *
   * @param mayHaveLeases whether a session may hold a lease, as far as this server knows
   * @param hasEarlierHistory {@code FileSystem.has_earlier_history}, by file system id
   * @param formatVersion the cluster's, as far as this server knows
   * @param foreground shared by all groups of this server
   * @param committed must also be given each entry that the replica applies
   * @param clones must wrap the replica's state machine
   */
  public MetadataRaftGroup(
      RaftGroupReplica<Outcome> raft,
      LeasePeriods periods,
      Predicate<SessionId> mayHaveLeases,
      IntPredicate hasEarlierHistory,
      IntSupplier formatVersion,
      ForegroundLoad foreground,
      CommittedTransactions committed,
      RecentClones clones,
      Scheduler scheduler,
      ClockJumpFilter clockBounds) {
    this.scheduler = scheduler;
    this.clockBounds = clockBounds;
    this.formatVersion = formatVersion;
    this.foreground = foreground;
    this.committed = committed;
    this.clones = clones;
    this.raft = raft;
    raft.listen(
        new LeadershipListener() {
          @Override
          public void started(long term) {
            if (DataGroupStateMachine.isSealed(raft.rows())) {
              return;
            }
            leadership.set(
                new LeaderState(
                    raft.id(),
                    term,
                    raft.rows(),
                    periods,
                    mayHaveLeases,
                    hasEarlierHistory,
                    recalls,
                    sentRefusals,
                    scheduler));
            leadershipListener.run();
          }

          @Override
          public void stopped() {
            endLeadership();
          }
        });
  }

  private void endLeadership() {
    LeaderState ended = leadership.getAndSet(null);
    if (ended != null) {
      // the free-space map is large, and background tasks keep references to old terms
      ended.space().end();
      scheduler.after(Duration.ZERO).execute(ended.locks()::close);
      scheduler.after(Duration.ZERO).execute(ended.leases()::close); // completes all waiters
    }
  }

  /** Counts a request that this server serves as the leader. */
  public void countRequest() {
    requests.increment();
  }

  public long requests() {
    return requests.sum();
  }

  public PartitionRequestCounters partitionRequests() {
    return partitionRequests;
  }

  /** Returns how often a change has waited for a name to expire in another mount's kernel. */
  public long kernelNameWaits() {
    return kernelNameWaits.sum();
  }

  public RecallCounters recalls() {
    return recalls;
  }

  public RecentClones clones() {
    return clones;
  }

  public ForegroundLoad foreground() {
    return foreground;
  }

  public Scheduler scheduler() {
    return scheduler;
  }

  /** Returns the cluster's format version, as far as this server knows. */
  public int formatVersion() {
    return formatVersion.getAsInt();
  }

  /** Whether released volume blocks are recorded, and restored files compared with the records. */
  public boolean recordsReuse() {
    return formatVersion.getAsInt() > FormatVersion.PREVIOUS;
  }

  /** Whether the holders of removed files may be written to the rows. */
  public boolean storesHolders() {
    return formatVersion.getAsInt() > FormatVersion.PREVIOUS;
  }

  /** Returns this server's bounds for the time of day. */
  public ClockJumpFilter clockBounds() {
    return clockBounds;
  }

  /** Runs the listener now, and whenever this replica has become the leader. It must not block. */
  public void onLeadership(Runnable listener) {
    leadershipListener = listener;
    listener.run();
  }

  public RaftGroupId id() {
    return raft.id();
  }

  public RaftGroupReplica<Outcome> raft() {
    return raft;
  }

  public RowView rows() {
    return raft.rows();
  }

  /** Returns the leader state, or null if this server is not the leader. */
  public @Nullable LeaderState leadership() {
    return leadership.get();
  }

  /**
   * Like {@link RaftGroupReplica#readBarrier()}, but fails once the group is sealed. A former
   * leader passes the barrier as a follower, and the children may have changed the rows by then.
   */
  public CompletableFuture<@Nullable Void> readBarrier() {
    return readBarrier(raft.barrierMark());
  }

  /** Like {@link #readBarrier()}, for a {@link RaftGroupReplica#barrierMark}. */
  public CompletableFuture<@Nullable Void> readBarrier(long mark) {
    return raft.readBarrier(mark)
        .thenCompose(
            passed ->
                DataGroupStateMachine.isSealed(rows())
                    ? CompletableFuture.failedFuture(new NotLeaderException(null))
                    : CompletableFuture.completedFuture(null));
  }

  /**
   * Like {@link RaftGroupReplica#readBarrier}, but fails unless this server has led continuously
   * since {@code since}. On success, the leader's in-memory state is as current as the rows.
   */
  public CompletableFuture<@Nullable Void> barrier(LeaderState since) {
    return readBarrier()
        .thenCompose(
            passed ->
                leadership() == since
                    ? CompletableFuture.completedFuture(null)
                    : CompletableFuture.failedFuture(new NotLeaderException(null)));
  }

  /**
   * Proposes a transaction's effects on this group together with its commit decision. Returns
   * CONFLICT if leases cannot be recalled quickly, or if an effect requires a closed file that has
   * been opened since planning. Fails with a {@link ErrorCodeException} if the entry was not
   * appended to the log.
   *
   * @param session the requesting session, or null if its own leases must be recalled too
   * @param lease the session's lease, or 0 if it has none
   * @param deadline the latest time to propose the change
   */
  public CompletableFuture<ChangeResult> decide(
      LeaderState leader,
      Timestamp time,
      Mutation.Builder mutation,
      @Nullable SessionId session,
      long lease,
      Deadline deadline) {
    InodeChange change =
        beginTransactionPart(
            leader,
            mutation.getFileSystem(),
            mutation.getEffectsList(),
            session,
            senderOf(mutation));
    if (session == null
        && mutation.hasRequest()
        && ChangedInodes.moveName(mutation.getEffectsList())) {
      // The response lists no changes, so the sender drops both names instead of updating them.
      change.skipCooldownFor(new SessionId(mutation.getRequest().getSession()));
    }
    CompletableFuture<Outcome> outcome =
        proposeWithRecallTimeout(
            isStalled(leader, mutation.getFileSystem(), mutation.getEffectsList()),
            nameDelay(leader, change, mutation),
            () ->
                leadership() == leader
                    ? proposeBefore(deadline, leader, time, mutation)
                    : RpcErrors.failed(
                        new ErrorCodeException(ErrorCode.BUSY, "the group's leader has changed")));
    return endAfter(outcome, change, lease)
        .thenApply(
            result ->
                session != null
                    ? result
                    : new ChangeResult(result.outcome(), InodeLeaseTable.ChangeLeaseInfo.NONE));
  }

  /**
   * Proposes part of a transaction once the leases on its inodes are recalled. If that takes too
   * long, or a name is still cached by a kernel, returns CONFLICT so that the transaction releases
   * its locks and retries; the recalls continue meanwhile.
   *
   * @param isStalled whether a holder has already taken too long
   */
  private CompletableFuture<Outcome> proposeWithRecallTimeout(
      boolean isStalled,
      CompletableFuture<Long> nameDelay,
      Supplier<CompletableFuture<Outcome>> propose) {
    return scheduler
        .completeOnTimeout(
            nameDelay.thenApply(nanos -> nanos == 0),
            false,
            isStalled ? Duration.ZERO : RECALL_TIMEOUT)
        .thenCompose(free -> free ? propose.get() : CompletableFuture.completedFuture(CONFLICT));
  }

  private static boolean isStalled(LeaderState leader, int fileSystem, List<Effect> effects) {
    return leader.leases().isStalled(fileSystem, ChangedInodes.of(effects), RECALL_TIMEOUT);
  }

  /**
   * Completes when no unresponsive lease holder delays a transaction's effects on this group, which
   * is usually at once. After a wait, the inodes stay unleased for the transaction's next attempt.
   */
  public CompletableFuture<?> awaitStalledRecalls(
      LeaderState leader, int fileSystem, List<Effect> effects, @Nullable SessionId changer) {
    if (!isStalled(leader, fileSystem, effects)) {
      return CompletableFuture.completedFuture(null);
    }
    InodeChange change =
        begin(leader, fileSystem, ChangedInodes.of(effects), effects, null, changer);
    return change.recalled().thenRun(change::end);
  }

  /**
   * The outcome of a change, and the lease information about its inodes to return to the session.
   */
  public record ChangeResult(Outcome outcome, InodeLeaseTable.ChangeLeaseInfo leaseInfo) {}

  /**
   * Proposes effects that are all local to this group, for a session that receives the outcome
   * directly. Returns CONFLICT if an effect requires a closed file that has been opened since
   * planning.
   *
   * @param session the requesting session, or null if its own leases must be recalled too
   * @param lease the session's lease, or 0 if it has none
   * @param deadline the latest time to propose the change; after it, the session may have received
   *     a different result
   */
  public CompletableFuture<ChangeResult> propose(
      LeaderState leader,
      Timestamp time,
      Mutation.Builder mutation,
      @Nullable SessionId session,
      long lease,
      Deadline deadline) {
    List<Effect> effects = mutation.getEffectsList();
    InodeChange change =
        begin(
            leader,
            mutation.getFileSystem(),
            ChangedInodes.withNew(effects),
            effects,
            session,
            senderOf(mutation));
    if (ChangedInodes.create(FileType.DIRECTORY, effects)) {
      change.skipCooldown(
          ChangedInodes.withNew(effects)); // paths through both are about to be used
    } else if (ChangedInodes.create(FileType.SYMLINK, effects)) {
      change.skipCooldownIfUncontended(ChangedInodes.of(effects));
    }
    return proposeAfterRecall(
        leader, mutation, change, lease, () -> proposeBefore(deadline, leader, time, mutation));
  }

  private CompletableFuture<Outcome> proposeBefore(
      Deadline deadline, LeaderState leader, Timestamp time, Mutation.Builder mutation) {
    return deadline.hasPassed()
        ? CompletableFuture.completedFuture(CONFLICT)
        : proposeUnleased(leader, time, mutation);
  }

  private CompletableFuture<Outcome> proposeUnleased(
      LeaderState leader, Timestamp time, Mutation.Builder mutation) {
    List<FileKey> blockedFiles = new ArrayList<>();
    for (Effect.Builder effect : mutation.getEffectsBuilderList()) {
      if (!blockOpensIfMoved(leader, mutation.getFileSystem(), effect, blockedFiles)) {
        blockedFiles.forEach(leader.opens()::unblockOpens);
        return CompletableFuture.completedFuture(CONFLICT);
      }
      markOpen(leader, mutation.getFileSystem(), effect, blockedFiles);
    }
    return unblockOpensAfter(
        leader,
        blockedFiles,
        put(leader, LogEntry.newBuilder().setTime(time).setMutation(mutation).build()));
  }

  /**
   * Proposes a change to inodes once all leases on them are recalled. The open-file table is
   * reliable for these inodes only from then on.
   */
  private CompletableFuture<ChangeResult> proposeAfterRecall(
      LeaderState leader,
      MutationOrBuilder mutation,
      InodeChange change,
      long lease,
      Supplier<CompletableFuture<Outcome>> propose) {
    return endAfter(
        awaitNames(leader, change, mutation).thenCompose(free -> propose.get()), change, lease);
  }

  /** Checks again after a wait, during which another session may have removed the same name. */
  private CompletableFuture<Long> awaitNames(
      LeaderState leader, InodeChange change, MutationOrBuilder mutation) {
    return nameDelay(leader, change, mutation)
        .thenCompose(
            nanos ->
                nanos == 0
                    ? CompletableFuture.completedFuture(nanos)
                    : elapse(nanos).thenCompose(passed -> awaitNames(leader, change, mutation)));
  }

  private static CompletableFuture<ChangeResult> endAfter(
      CompletableFuture<Outcome> proposal, InodeChange change, long lease) {
    return proposal
        .whenComplete(
            (outcome, failure) -> {
              if (failure != null) {
                change.end();
              }
            })
        .thenApply(
            outcome ->
                new ChangeResult(
                    outcome, change.end(outcome.getKind() == Outcome.Kind.APPLIED, lease)));
  }

  private CompletableFuture<Long> nameDelay(
      LeaderState leader, InodeChange change, MutationOrBuilder mutation) {
    return nameDelay(
        leader, change, mutation.getFileSystem(), mutation.getEffectsList(), senderOf(mutation));
  }

  private static @Nullable SessionId senderOf(MutationOrBuilder mutation) {
    return mutation.hasRequest() ? new SessionId(mutation.getRequest().getSession()) : null;
  }

  /**
   * Completes when the leases on a change's inodes are recalled, with the nanoseconds for which a
   * kernel other than the changer's may still cache a name that the change removes or reuses.
   */
  private CompletableFuture<Long> nameDelay(
      LeaderState leader,
      InodeChange change,
      int fileSystem,
      List<Effect> effects,
      @Nullable SessionId changer) {
    List<InodeId> losingName = ChangedInodes.losingName(effects);
    return change
        .recalled()
        .thenApply(
            recalled -> {
              long nanos =
                  losingName.isEmpty()
                      ? 0
                      : leader.kernelNames().nanosLeft(fileSystem, losingName, changer);
              nanos =
                  Math.max(nanos, leader.removedNames().nanosLeft(fileSystem, effects, changer));
              if (nanos > 0) {
                kernelNameWaits.increment();
              }
              return nanos;
            });
  }

  private CompletableFuture<Long> elapse(long nanos) {
    return scheduler.completeOnTimeout(new CompletableFuture<>(), nanos, Duration.ofNanos(nanos));
  }

  private InodeChange beginTransactionPart(
      LeaderState leader,
      int fileSystem,
      List<Effect> effects,
      @Nullable SessionId session,
      @Nullable SessionId changer) {
    Collection<InodeId> inodes = ChangedInodes.of(effects);
    InodeChange change = begin(leader, fileSystem, inodes, effects, session, changer);
    if (ChangedInodes.onlyInsert(effects)) {
      change.skipCooldown(inodes); // after a mkdir, paths through the parent are about to be used
    }
    return change;
  }

  /**
   * Begins a change and recalls the leases on its inodes.
   *
   * @param session the changer if it needs no recall, or else null
   * @param changer the requesting session, or null if unknown
   */
  private InodeChange begin(
      LeaderState leader,
      int fileSystem,
      Collection<InodeId> inodes,
      List<Effect> effects,
      @Nullable SessionId session,
      @Nullable SessionId changer) {
    // A file that is replaced periodically must not keep the mounts that poll it from pinning.
    List<InodeId> losingName =
        effects.stream().anyMatch(Effect::hasReplaceDentry)
            ? List.of()
            : ChangedInodes.losingName(effects);
    leader.kernelNames().beginRemoval(fileSystem, losingName, changer);
    InodeChange change = leader.leases().begin(fileSystem, inodes, session);
    if (!losingName.isEmpty()) {
      change
          .recalled()
          .whenComplete((done, failure) -> leader.kernelNames().endRemoval(fileSystem, losingName));
    }
    change.scheduleExpiry((nanos, task) -> scheduler.after(Duration.ofNanos(nanos)).execute(task));
    return change;
  }

  /**
   * Proposes to prepare effects for a transaction. The outcome carries any inserted inode, with the
   * ID chosen by this call or by an earlier delivery of the same request.
   *
   * @param changer the requesting session, or null if unknown
   * @param isInScope whether that session needs no recall
   */
  public CompletableFuture<Outcome> propose(
      LeaderState leader,
      Timestamp time,
      PrepareTransaction.Builder prepare,
      @Nullable SessionId changer,
      boolean isInScope) {
    if (leader.isDraining()) {
      return CompletableFuture.completedFuture(CONFLICT);
    }
    InodeChange change =
        beginTransactionPart(
            leader,
            prepare.getFileSystem(),
            prepare.getEffectsList(),
            isInScope ? changer : null,
            changer);
    // register before waiting: the transaction may end meanwhile
    leader.prepared(prepare.getId(), change);
    return proposeWithRecallTimeout(
            isStalled(leader, prepare.getFileSystem(), prepare.getEffectsList()),
            nameDelay(leader, change, prepare.getFileSystem(), prepare.getEffectsList(), changer),
            () ->
                leader.isPrepared(prepare.getId())
                    ? proposeUnleased(leader, time, prepare)
                    : CompletableFuture.completedFuture(CONFLICT))
        .whenComplete(
            (outcome, failure) -> {
              if (outcome == null || outcome.getKind() != Outcome.Kind.APPLIED) {
                leader.notPrepared(prepare.getId(), change);
              } else if (!leader.isPrepared(prepare.getId())) {
                // The transaction's finish entry came earlier in the log, so its rows stay locked
                // until it is resolved.
                leader.prepared(
                    prepare.getId(),
                    leader
                        .leases()
                        .begin(
                            prepare.getFileSystem(), ChangedInodes.of(prepare.getEffectsList())));
              }
            });
  }

  private CompletableFuture<Outcome> proposeUnleased(
      LeaderState leader, Timestamp time, PrepareTransaction.Builder prepare) {
    List<FileKey> blockedFiles = new ArrayList<>();
    for (Effect.Builder effect : prepare.getEffectsBuilderList()) {
      markOpen(leader, prepare.getFileSystem(), effect, blockedFiles);
      if (effect.hasInsertInode()) {
        chooseId(leader, prepare.getFileSystem(), effect);
      }
    }
    LogEntry entry = LogEntry.newBuilder().setTime(time).setPrepare(prepare).build();
    return unblockOpensAfter(
        leader,
        blockedFiles,
        committed.unlessCommitted(
            prepare.getId(),
            () -> append(leader, entry),
            CompletableFuture.completedFuture(CONFLICT)));
  }

  /** Proposes an entry that does not depend on the leader's in-memory state. */
  public CompletableFuture<Outcome> propose(LeaderState leader, LogEntry entry) {
    Collection<InodeId> changed = ChangedInodes.of(entry);
    if (!changed.isEmpty()) {
      int fileSystem =
          entry.hasFreeTruncatedChunks()
              ? entry.getFreeTruncatedChunks().getFileSystem()
              : entry.getMutation().getFileSystem();
      return proposeAfterRecall(
              leader,
              entry.getMutation(),
              begin(
                  leader,
                  fileSystem,
                  changed,
                  entry.getMutation().getEffectsList(),
                  null,
                  senderOf(entry.getMutation())),
              0,
              () -> put(leader, entry))
          .thenApply(ChangeResult::outcome);
    }
    if (entry.hasCreatePartition()) {
      return committed.unlessDropped(
          entry.getCreatePartition().getFileSystem(),
          () -> put(leader, entry),
          CompletableFuture.completedFuture(CONFLICT));
    }
    committed.record(entry);
    return entry.hasFinish()
        ? put(leader, entry)
            .thenApply(
                outcome -> {
                  leader.finished(entry.getFinish().getId(), entry.getFinish().getCommit());
                  return outcome;
                })
        : put(leader, entry);
  }

  /** Like {@link #propose(LeaderState, LogEntry)}, but stamps the entry with this server's time. */
  public CompletableFuture<Outcome> proposeNow(LeaderState leader, LogEntry.Builder entry) {
    return propose(leader, entry.setTime(scheduler.now()).build());
  }

  private CompletableFuture<Outcome> put(LeaderState leader, LogEntry entry) {
    SpaceFaultPoints faults = SpaceFaultPoints.of(entry);
    if (faults != null) {
      faults.planned.reached();
    }
    CompletableFuture<Outcome> outcome = append(leader, entry);
    if (faults != null) {
      outcome = outcome.whenComplete((done, failure) -> faults.applied.reached());
    }
    return new FreeSpaceUpdater(leader.space(), rows()).follow(entry, outcome);
  }

  /** To every caller, the leader of a sealed group looks like one that has lost its leadership. */
  private CompletableFuture<Outcome> append(LeaderState leader, LogEntry entry) {
    return raft.propose(entry, leader.term())
        .thenCompose(
            outcome -> {
              if (entry.hasSeal() && outcome.getKind() == Outcome.Kind.APPLIED) {
                endLeadership();
              }
              return outcome.getKind() == Outcome.Kind.SEALED
                  ? CompletableFuture.failedFuture(new NotLeaderException(null))
                  : CompletableFuture.completedFuture(outcome);
            });
  }

  /** Records in an effect that removes a link whether any session may have the inode open. */
  private void markOpen(
      LeaderState leader, int fileSystem, Effect.Builder effect, List<FileKey> blockedFiles) {
    if (!effect.hasChangeLinks() || effect.getChangeLinks().getDelta() >= 0) {
      return;
    }
    ChangeLinks.Builder change = effect.getChangeLinksBuilder();
    FileKey file = new FileKey(fileSystem, new InodeId(change.getInode()));
    boolean isBlocked = leader.opens().tryBlockOpens(file);
    change.setMayBeOpen(!isBlocked).clearHolders();
    if (isBlocked) {
      blockedFiles.add(file);
    } else if (storesHolders() && !change.hasTrash()) {
      // The trash keeps its files long after their close, which would leave outdated holders.
      leader.opens().holders(file).forEach(session -> change.addHolders(session.value()));
    }
  }

  /**
   * Blocks new opens of a file whose blocks are being moved.
   *
   * @return false if the file may already be open
   */
  private static boolean blockOpensIfMoved(
      LeaderState leader, int fileSystem, Effect.Builder effect, List<FileKey> blockedFiles) {
    if (!effect.getCommitBlocks().getMoved()) {
      return true;
    }
    FileKey file = new FileKey(fileSystem, new InodeId(effect.getCommitBlocks().getInode()));
    return leader.opens().tryBlockOpens(file) && blockedFiles.add(file);
  }

  private static void chooseId(LeaderState leader, int fileSystem, Effect.Builder effect) {
    Inode.Builder inode = effect.getInsertInodeBuilder().getInodeBuilder();
    int partition = (int) (inode.getId() >>> InodeId.PARTITION_SHIFT);
    inode.setId(leader.inodes().allocate(fileSystem, partition).value());
  }

  private static CompletableFuture<Outcome> unblockOpensAfter(
      LeaderState leader, List<FileKey> blockedFiles, CompletableFuture<Outcome> outcome) {
    if (blockedFiles.isEmpty()) {
      return outcome;
    }
    return outcome.whenComplete(
        (done, failure) -> blockedFiles.forEach(leader.opens()::unblockOpens));
  }
}
