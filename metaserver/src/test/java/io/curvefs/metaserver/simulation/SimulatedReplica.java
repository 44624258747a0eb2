package io.curvefs.metaserver.simulation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.raft.LeadershipListener;
import io.curvefs.metaserver.raft.ProposalGate;
import io.curvefs.metaserver.raft.RaftGroupMetrics;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.ReadBarrierBatcher;
import io.curvefs.metaserver.raft.ReplicaRaftProgress;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.KeyRange;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore.SizeStats;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.DurableState;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * One server's replica of a {@link SimulatedGroup}, from its start until it is closed or killed.
 *
 * @param <O> the state machine's outcome type
 */
final class SimulatedReplica<O> implements RaftGroupReplica<O> {
  /** A follower that lacks this many entries may receive a snapshot instead. */
  private static final int SNAPSHOT_LAG_MIN = 100;

  private static final int FLUSH_ENTRIES = 50;
  private static final long DERIVED_TERM = 1;

  private final SimulatedRaft raft;
  private final SimulatedGroup group;
  private final HostPort name;
  private final SimulatedProcess process;
  private final ReplicaDisk disk;
  private final SimulatedRowStore store;
  private final ReplicaStateMachine<O> machine;
  private final ProposalGate gate = new ProposalGate();
  private final ReadBarrierBatcher barriers;

  /** Set while this replica believes that it leads. */
  private @Nullable Leadership leadership;

  private @Nullable HostPort knownLeader;
  private long contactNanos;
  private long newestTerm;
  private long commitIndex;
  private CompletableFuture<@Nullable Void> changing = CompletableFuture.completedFuture(null);
  private boolean isClosed;

  SimulatedReplica(
      SimulatedRaft raft,
      SimulatedGroup group,
      HostPort name,
      SimulatedProcess process,
      ReplicaDisk disk,
      LogEntryApplier<O> applier,
      RaftGroupMetrics metrics,
      ReplicaWatcher watcher) {
    this.raft = raft;
    this.group = group;
    this.name = name;
    this.process = process;
    this.disk = disk;
    this.store = new SimulatedRowStore(disk.flushed);
    this.machine = new ReplicaStateMachine<>(group, process, store, applier, metrics, watcher);
    this.barriers = new ReadBarrierBatcher(this::readIndex, process.after(Duration.ZERO));
    this.commitIndex = disk.flushed.index();
  }

  SimulatedProcess process() {
    return process;
  }

  boolean isAlive() {
    return !isClosed && process.isAlive();
  }

  boolean isRunning() {
    return isAlive() && !process.isSuspended();
  }

  /** Whether this replica has neither first rows nor any entry. */
  boolean isEmpty() {
    return disk.lastIndex == 0;
  }

  @Nullable Leadership leadership() {
    return leadership;
  }

  /** Returns the leadership unless it is being transferred. */
  private @Nullable Leadership activeLeadership() {
    return leadership != null && leadership.transfer == null ? leadership : null;
  }

  private void enqueue(Runnable step) {
    machine.enqueue(leadership == null ? raft.followerDelay() : raft.leaderDelay(), step);
  }

  /** Starts a term. The state machine learns of it after all earlier entries. */
  void lead(Leadership next) {
    stepDown();
    leadership = next;
    knownLeader = name;
    newestTerm = next.term;
    learnCommitIndex();
    enqueue(() -> machine.setLeaderTerm(isClosed ? -1 : next.term));
  }

  /** Receives a heartbeat of the latest leader. */
  void follow(Leadership leader) {
    stepDown();
    knownLeader = leader.replica.name;
    newestTerm = leader.term;
    contactNanos = raft.nanoTime();
    Checkpoint snapshot = group.log().newest();
    if (snapshot.index() - commitIndex >= SNAPSHOT_LAG_MIN && raft.random().nextBoolean()) {
      enqueue(() -> store.restore(snapshot));
    }
    learnCommitIndex();
  }

  void learnCommitIndex() {
    long last = group.log().lastIndex();
    if (last > commitIndex) {
      commitIndex = last;
      disk.lastIndex = last;
      enqueue(() -> applyThrough(last));
    }
  }

  private void applyThrough(long index) {
    if (store.checkpoint().index() - disk.flushed.index() >= FLUSH_ENTRIES) {
      disk.flushed = store.checkpoint();
    }
    machine.applyThrough(index);
  }

  /** Learns that one of its own proposals is committed. */
  void committed(long index, Proposal proposal) {
    if (proposal instanceof Proposal.Command command) {
      machine.completeAt(index, command);
    } else if (proposal instanceof Proposal.Membership change) {
      enqueue(() -> change.outcome().complete(null));
    }
  }

  /** Steps down, or forgets the leader, after an election timeout without contact. */
  void checkTimeout() {
    long limit = raft.nanoTime() - group.electionTimeout().toNanos();
    if (leadership != null && leadership.confirmedNanos < limit) {
      stepDown();
    } else if (leadership == null && contactNanos < limit) {
      knownLeader = null;
    }
  }

  /** Fails the uncommitted proposals, which the next leader may commit nevertheless. */
  private void stepDown() {
    Leadership ended = leadership;
    if (ended == null) {
      return;
    }
    enqueue(
        () -> {
          machine.setLeaderTerm(-1);
          ended.uncommitted.forEach(
              proposal -> proposal.outcome().completeExceptionally(notLeader()));
          if (ended.transfer != null) {
            ended.transfer.complete(true);
          }
        });
    leadership = null;
    knownLeader = null;
  }

  private static NotLeaderException notLeader() {
    return new NotLeaderException(null);
  }

  private static ErrorCodeException busy(String reason) {
    return new ErrorCodeException(ErrorCode.BUSY, reason);
  }

  private void failLater(CompletableFuture<?> outcome, Exception failure) {
    process.after(Duration.ZERO).execute(() -> outcome.completeExceptionally(failure));
  }

  @Override
  public RaftGroupId id() {
    return group.id();
  }

  @Override
  public HostPort name() {
    return name;
  }

  @Override
  public void listen(LeadershipListener listener) {
    machine.listen(listener);
  }

  @Override
  public RowView rows() {
    return store;
  }

  @Override
  public RowSnapshot freezeRows() {
    return store.snapshot();
  }

  @Override
  public RowSnapshot freezeRowsForLookups() {
    return store.snapshot();
  }

  @Override
  public CompletableFuture<RowSnapshot> freezeRowsAt(long index) {
    return machine.freezePoints().request(index);
  }

  @Override
  public CompletableFuture<O> propose(LogEntry proposed, long term) {
    LogEntry entry = isClosed ? proposed : machine.beforeProposal(proposed, term);
    CompletableFuture<O> outcome = new CompletableFuture<>();
    gate.submit(outcome, () -> append(new Proposal.Command(entry, outcome), term));
    return outcome;
  }

  private void append(Proposal.Command command, long term) {
    Leadership current = leadership;
    if (current != null && current.transfer != null) {
      failLater(command.outcome(), busy("a leader transfer is in progress"));
    } else if (current == null || current.term != term) {
      failLater(command.outcome(), notLeader());
    } else {
      current.uncommitted.add(command);
      group.scheduleCommit(current);
    }
  }

  @Override
  public CompletableFuture<@Nullable Void> pauseProposals() {
    return gate.close();
  }

  @Override
  public void resumeProposals() {
    gate.open();
  }

  @Override
  public int pendingProposals() {
    return gate.pending();
  }

  @Override
  public long leaderTerm() {
    return machine.leaderTerm();
  }

  @Override
  public Optional<HostPort> leader() {
    return Optional.ofNullable(knownLeader);
  }

  @Override
  public CompletableFuture<Boolean> transferLeadership(HostPort member) {
    Leadership current = activeLeadership();
    if (current == null
        || !changing.isDone()
        || member.equals(name)
        || !group.members().contains(member)) {
      return CompletableFuture.completedFuture(false);
    }
    CompletableFuture<Boolean> outcome = new CompletableFuture<>();
    current.transfer = outcome;
    process
        .after(raft.roundTrip().plus(raft.roundTrip()))
        .execute(
            () -> {
              if (raft.isSlow() || !group.transfer(current, member)) {
                process
                    .after(group.electionTimeout())
                    .execute(() -> abandonTransfer(current, outcome));
              }
            });
    return outcome;
  }

  private void abandonTransfer(Leadership from, CompletableFuture<Boolean> outcome) {
    if (leadership == from) {
      from.transfer = null;
      outcome.complete(false);
    }
  }

  @Override
  public CompletableFuture<@Nullable Void> readBarrier(long mark) {
    boolean isAlone =
        machine.leaderTerm() >= 0 && leadership != null && group.members().equals(List.of(name));
    return isAlone ? CompletableFuture.completedFuture(null) : barriers.barrier(mark);
  }

  @Override
  public long barrierMark() {
    return barriers.mark();
  }

  @Override
  public int pendingBarriers() {
    return barriers.pending();
  }

  private CompletableFuture<@Nullable Void> readIndex() {
    CompletableFuture<@Nullable Void> passed = new CompletableFuture<>();
    process.after(raft.roundTrip()).execute(() -> confirmRead(passed));
    return passed;
  }

  /** A follower asks the leader for the read index, as in JRaft. */
  private void confirmRead(CompletableFuture<@Nullable Void> passed) {
    Leadership latest = group.leadership();
    if (latest != null
        && latest.transfer == null
        && latest.term == newestTerm
        && group.isConfirmed(latest)
        && group.members().contains(name)
        && group.reaches(this, latest.replica.name)) {
      learnCommitIndex();
      enqueue(() -> passBarrier(passed));
    } else if (activeLeadership() == null) {
      passed.completeExceptionally(notLeader());
    } else {
      Duration wait =
          Duration.ofNanos(raft.random().nextLong(group.electionTimeout().toNanos() / 2));
      process
          .after(wait)
          .execute(
              () ->
                  passed.completeExceptionally(
                      leadership == null ? notLeader() : busy("no majority confirms the leader")));
    }
  }

  private void passBarrier(CompletableFuture<@Nullable Void> passed) {
    if (isClosed) {
      passed.completeExceptionally(notLeader());
    } else {
      passed.complete(null);
    }
  }

  @Override
  public CompletableFuture<Set<HostPort>> members() {
    if (activeLeadership() == null) {
      return CompletableFuture.failedFuture(notLeader());
    }
    return changing.isDone()
        ? CompletableFuture.completedFuture(
            Collections.unmodifiableSet(new LinkedHashSet<>(group.members())))
        : CompletableFuture.failedFuture(busy("the group is changing its members"));
  }

  @Override
  public CompletableFuture<@Nullable Void> changeMembers(Set<HostPort> members) {
    Leadership current = activeLeadership();
    if (current == null || !changing.isDone()) {
      return members().thenApply(unreached -> null);
    }
    changing = new CompletableFuture<>();
    Proposal.Membership change = new Proposal.Membership(List.copyOf(members), changing);
    process.after(raft.followerDelay()).execute(() -> proposeAfterCatchUp(current, change));
    return changing;
  }

  private void proposeAfterCatchUp(Leadership from, Proposal.Membership change) {
    if (leadership != from) {
      change.outcome().completeExceptionally(notLeader());
    } else if (change.members().stream()
        .allMatch(member -> group.members().contains(member) || group.reaches(this, member))) {
      from.uncommitted.add(change);
      group.scheduleCommit(from);
    } else {
      change
          .outcome()
          .completeExceptionally(
              new ErrorCodeException(
                  ErrorCode.WRONG_STATE,
                  "the new member cannot catch up: check that its server is running"));
    }
  }

  @Override
  public void derive(Path directory, List<HostPort> members, DerivedRows rows) throws IOException {
    WriteSet dropped = new WriteSet(store);
    for (KeyRange range : rows.dropped()) {
      store.forEachRow(
          new byte[] {range.begin()[0]},
          row -> {
            if (Arrays.compareUnsigned(row.key(), range.begin()) >= 0
                && Arrays.compareUnsigned(row.key(), range.end()) < 0) {
              dropped.delete(row.key());
            }
          });
    }
    ImmutableRows child = store.checkpoint().rows().with(dropped).with(rows.changes());
    long index = ByteBuffer.wrap(child.get(RowKeys.appliedIndex())).getLong();
    raft.addDerived(
        process, directory, new RestoredGroup(new Checkpoint(index, child), DERIVED_TERM, members));
  }

  @Override
  public void campaign() {
    group.campaign(this);
  }

  @Override
  public ReplicaRaftProgress position() {
    long lastIndex = disk.lastIndex + (leadership == null ? 0 : leadership.uncommitted.size());
    return new ReplicaRaftProgress(
        leaderTerm() >= 0, newestTerm, lastIndex, commitIndex, store.checkpoint().index());
  }

  @Override
  public DurableState durableState() {
    return DurableState.newBuilder().setGroup(id().value()).setIndex(disk.lastIndex).build();
  }

  @Override
  public long firstLogIndex() {
    return 1;
  }

  /** A simulated snapshot arrives in one message. */
  @Override
  public SnapshotTraffic snapshotTraffic() {
    return SnapshotTraffic.getDefaultInstance();
  }

  @Override
  public Duration logWriteAge() {
    return Duration.ZERO;
  }

  @Override
  public long logBytes() {
    return 0;
  }

  @Override
  public SizeStats storeStats() {
    ImmutableRows rows = store.checkpoint().rows();
    return new SizeStats(0, rows.bytes(), rows.count());
  }

  @Override
  public void flushRows() {
    disk.flushed = store.checkpoint();
  }

  @Override
  public boolean isLastCopy() {
    return group.members().equals(List.of(name));
  }

  @Override
  public void verifyFiles(LongConsumer onRead) {} // a simulated disk has no files

  @Override
  public CompletableFuture<Boolean> snapshot() {
    disk.flushed = store.checkpoint();
    return CompletableFuture.completedFuture(true);
  }

  @Override
  public void close() {
    if (isClosed) {
      return;
    }
    stepDown();
    isClosed = true;
    machine.close();
    disk.flushed = store.checkpoint();
    store.close();
  }
}
