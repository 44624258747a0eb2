package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.RaftGroupService;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.ReadIndexClosure;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.error.RaftError;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This server's replica of one Raft group. Thread-safe.
 *
 * @param <O> the state machine's outcome type
 */
public final class RaftGroupReplica<O> implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RaftGroupReplica.class);
  private static final byte[] NO_CONTEXT = new byte[0];

  private final RaftGroupId id;
  private final HostPort self;
  private final GroupStateMachine<O> machine;
  private final ReplicaRowStore store;
  private final RaftGroupLogStorage entries;
  private final RaftGroupService service;
  private final Node node;
  private final Executor callbackExecutor;
  private final Runnable whenClosed;
  private final ProposalGate gate = new ProposalGate();
  private final ReadBarrierBatcher barriers;

  /** The latest membership change that this server has started. */
  @GuardedBy("this")
  private CompletableFuture<@Nullable Void> changing = CompletableFuture.completedFuture(null);

  RaftGroupReplica(
      RaftGroupId id,
      HostPort self,
      GroupStateMachine<O> machine,
      ReplicaRowStore store,
      RaftGroupLogStorage entries,
      RaftGroupService service,
      Node node,
      Executor callbackExecutor,
      Runnable whenClosed) {
    this.id = id;
    this.self = self;
    this.machine = machine;
    this.store = store;
    this.entries = entries;
    this.service = service;
    this.node = node;
    this.callbackExecutor = callbackExecutor;
    this.whenClosed = whenClosed;
    this.barriers = new ReadBarrierBatcher(this::readIndex, callbackExecutor);
  }

  public RaftGroupId id() {
    return id;
  }

  /**
   * Sets the leadership listener, and notifies it immediately if this server is already the leader.
   */
  public void listen(LeadershipListener listener) {
    machine.listen(listener);
  }

  /**
   * Returns the rows as applied on this server. Reads are linearizable only after {@link
   * #readBarrier}.
   */
  public RowView rows() {
    return store;
  }

  /** Returns a snapshot of the current {@link #rows}. The caller must close it. */
  public ReplicaRowStore.RowSnapshot freezeRows() {
    return store.snapshot(false);
  }

  /** Like {@link #freezeRows}, for point lookups: the blocks that they read are cached. */
  public ReplicaRowStore.RowSnapshot freezeRowsForLookups() {
    return store.snapshot(true);
  }

  /**
   * Appends an entry to the log.
   *
   * @param term the term in which the entry was planned; it is rejected in any other term, so that
   *     an old leader's choices (an ID, a plan) are never applied without the new leader's
   *     knowledge
   * @return the state machine's outcome, once a majority has the entry on disk and it is applied
   *     here; a failure with {@link NotLeaderException} leaves it unknown whether the entry will be
   *     applied
   */
  public CompletableFuture<O> propose(LogEntry entry, long term) {
    RaftProposal<O> proposal = new RaftProposal<>(entry);
    Task task = new Task(ByteBuffer.wrap(entry.toByteArray()), proposal, term);
    gate.submit(proposal.outcome(), () -> node.apply(task));
    return proposal.outcome();
  }

  /**
   * Queues this server's proposals until {@link #resumeProposals}.
   *
   * @return a future that completes when all in-flight proposals have an outcome; from then on, a
   *     leader's {@link #rows} do not change
   */
  public CompletableFuture<@Nullable Void> pauseProposals() {
    return gate.close();
  }

  /** The term in which this server leads; negative while it does not. */
  public long leaderTerm() {
    return machine.leaderTerm();
  }

  /**
   * Transfers leadership to another member. Entries proposed meanwhile are rejected with BUSY.
   *
   * @return a future of whether the transfer succeeded; false if it timed out and this server
   *     remains the leader in the same term
   */
  public CompletableFuture<Boolean> transferLeadership(HostPort member) {
    long term = leaderTerm();
    Status begun = node.transferLeadershipTo(RaftHost.peer(member));
    if (!begun.isOk()) {
      log.info("group {}: cannot transfer leadership to {}: {}", id, member, begun.getErrorMsg());
      return CompletableFuture.completedFuture(false);
    }
    return machine.awaitTransfer(term);
  }

  public void resumeProposals() {
    gate.open();
  }

  /**
   * Completes when every change acknowledged before the call is in {@link #rows}, so that a
   * following read is linearizable (read-index, Raft dissertation, section 6.4). The leader of a
   * single-member group needs no round trip, because it has applied everything that it has
   * acknowledged.
   */
  public CompletableFuture<@Nullable Void> readBarrier() {
    return readBarrier(barrierMark());
  }

  /** Like a {@link #readBarrier()} requested at the mark. It is free if one has passed since. */
  public CompletableFuture<@Nullable Void> readBarrier(long mark) {
    return machine.isLeader() && isAlone()
        ? CompletableFuture.completedFuture(null)
        : barriers.barrier(mark);
  }

  /** Marks the present for {@link #readBarrier(long)}. */
  public long barrierMark() {
    return barriers.mark();
  }

  private CompletableFuture<@Nullable Void> readIndex() {
    CompletableFuture<@Nullable Void> passed = new CompletableFuture<>();
    node.readIndex(
        NO_CONTEXT,
        new ReadIndexClosure() {
          @Override
          public void run(Status status, long index, byte[] context) {
            // JRaft holds locks here, so calling back into it could deadlock.
            callbackExecutor.execute(() -> completeBarrier(status, passed));
          }
        });
    return passed;
  }

  /** Returns the number of read barriers that have not completed. */
  public int pendingBarriers() {
    return barriers.pending();
  }

  /** Returns the number of this server's proposals that have no outcome yet. */
  public int pendingProposals() {
    return gate.pending();
  }

  private void completeBarrier(Status status, CompletableFuture<@Nullable Void> passed) {
    if (status.isOk()) {
      passed.complete(null);
    } else if (node.isLeader(false)) {
      passed.completeExceptionally(
          new ErrorCodeException(ErrorCode.BUSY, "no majority confirms the leader"));
    } else {
      passed.completeExceptionally(new NotLeaderException(null));
    }
  }

  /**
   * Returns whether this server is the only member. Until the removal of the other members is
   * committed, they may elect another leader.
   */
  private boolean isAlone() {
    try {
      return !machine.hasOthers() && node.listPeers().size() == 1;
    } catch (IllegalStateException e) {
      return false; // no longer the leader
    }
  }

  /** Returns the leader's Raft name, if this server knows it. */
  public Optional<HostPort> leader() {
    PeerId leader = node.getLeaderId();
    return leader == null || leader.isEmpty() ? Optional.empty() : Optional.of(address(leader));
  }

  private static HostPort address(PeerId peer) {
    return HostPort.parse(peer.getEndpoint().toString());
  }

  /**
   * Returns the members' Raft addresses. Fails with {@link NotLeaderException} unless this server
   * is the leader, and with BUSY during a membership change.
   */
  public synchronized CompletableFuture<Set<HostPort>> members() {
    List<PeerId> peers;
    try {
      peers = node.listPeers();
    } catch (IllegalStateException e) { // thrown by JRaft when this server is not the leader
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    // JRaft reveals a membership change in progress only by rejecting another, so request a no-op
    // change.
    return change(new Configuration(peers))
        .thenApply(
            done ->
                peers.stream()
                    .map(RaftGroupReplica::address)
                    .collect(Collectors.toUnmodifiableSet()));
  }

  /**
   * Performs one step toward adding one member and removing another. The new member must be
   * running, and catches up fully before it votes, so a majority stays available. Idempotent: call
   * it again, on a later leader too, until the members are as desired. A leader that is to be
   * removed first transfers leadership, and the call must then be retried on the new leader.
   *
   * @param added the Raft address to add, or null
   * @param removed the Raft address to remove, or null
   * @param stepDown transfers leadership to a member that is already caught up
   * @return the current members; fails with {@link NotLeaderException}, with BUSY during another
   *     membership change, or with WRONG_STATE if the new member cannot catch up, which leaves the
   *     members unchanged
   */
  public CompletableFuture<Set<HostPort>> replaceMember(
      @Nullable HostPort added,
      @Nullable HostPort removed,
      Supplier<CompletableFuture<Boolean>> stepDown) {
    return members()
        .thenCompose(
            now -> {
              boolean isRemovingSelf = self.equals(removed) && now.contains(self);
              if (isRemovingSelf && now.size() > 1) {
                return stepDown
                    .get()
                    .thenCompose(
                        done -> CompletableFuture.failedFuture(new NotLeaderException(null)));
              }
              Set<HostPort> next = new HashSet<>(now);
              if (added != null) {
                next.add(added);
              }
              if (removed != null && !isRemovingSelf) {
                next.remove(removed);
              }
              return next.equals(now)
                  ? CompletableFuture.completedFuture(now)
                  : change(RaftHost.configuration(next)).thenApply(done -> Set.copyOf(next));
            });
  }

  private synchronized CompletableFuture<@Nullable Void> change(Configuration members) {
    if (!changing.isDone()) { // JRaft would start a second change between two stages of the first
      return CompletableFuture.failedFuture(busyChanging());
    }
    CompletableFuture<@Nullable Void> changed = new CompletableFuture<>();
    changing = changed;
    node.changePeers(
        members,
        status -> {
          if (status.isOk()) {
            changed.complete(null);
          } else if (status.getRaftError() == RaftError.EBUSY) {
            changed.completeExceptionally(busyChanging());
          } else if (status.getRaftError() == RaftError.ECATCHUP) {
            changed.completeExceptionally(
                new ErrorCodeException(
                    ErrorCode.WRONG_STATE,
                    "the new member cannot catch up with group %s: check that its server is running (%s)"
                        .formatted(id, status.getErrorMsg())));
          } else {
            changed.completeExceptionally(new NotLeaderException(null));
          }
        });
    return changed;
  }

  private ErrorCodeException busyChanging() {
    return new ErrorCodeException(ErrorCode.BUSY, "group " + id + " is changing its members");
  }

  /** Returns this replica's current Raft progress. */
  public ReplicaRaftProgress position() {
    return new ReplicaRaftProgress(
        machine.isLeader(),
        machine.newestTerm(),
        node.getLastLogIndex(),
        node.getLastCommittedIndex(),
        node.getLastAppliedLogIndex());
  }

  /** Returns the approximate size of the log on disk. */
  public long logBytes() {
    return entries.bytes();
  }

  /** Returns the memory and disk usage of the rows. */
  public ReplicaRowStore.SizeStats storeStats() {
    return store.sizeStats();
  }

  /** Triggers a JRaft snapshot, which allows the log before it to be truncated. */
  public CompletableFuture<Boolean> snapshot() {
    CompletableFuture<Boolean> done = new CompletableFuture<>();
    node.snapshot(status -> done.complete(status.isOk()));
    return done;
  }

  @Override
  public void close() {
    service.shutdown();
    try {
      service.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    store.close();
    whenClosed.run();
  }
}
