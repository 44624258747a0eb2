package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.ReadIndexClosure;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RaftServerService;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.Message;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowStoreClosedException;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.DurableState;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A replica that keeps its log with JRaft and its rows in RocksDB. Thread-safe.
 *
 * @param <O> the state machine's outcome type
 */
final class JRaftReplica<O> implements RaftGroupReplica<O> {
  private static final Logger log = LoggerFactory.getLogger(JRaftReplica.class);
  private static final byte[] NO_CONTEXT = new byte[0];
  private static final int READ_INDEX_SECONDS_MAX = 2;

  /** Once used, JRaft's timer for read barriers wakes a thread every millisecond, for ever. */
  private static final long NO_JRAFT_TIMEOUT = -1;

  private final RaftGroupId id;
  private final HostPort self;
  private final GroupStateMachine<O> machine;
  private final ReplicaFiles files;
  private final ReplicaRowStore store;
  private final RaftGroupLogStorage entries;
  private final Node node;
  private final Executor callbackExecutor;
  private final ScheduledExecutorService timer;
  private final Runnable whenClosed;
  private final ProposalGate gate = new ProposalGate();
  private final ReadBarrierBatcher barriers;
  private volatile boolean isClosing;

  /** The latest membership change that this server has started. */
  @GuardedBy("this")
  private CompletableFuture<@Nullable Void> changing = CompletableFuture.completedFuture(null);

  JRaftReplica(
      RaftGroupId id,
      HostPort self,
      GroupStateMachine<O> machine,
      ReplicaFiles files,
      Node node,
      Executor callbackExecutor,
      ScheduledExecutorService timer,
      Runnable whenClosed) {
    this.id = id;
    this.self = self;
    this.machine = machine;
    this.files = files;
    this.store = files.rows();
    this.entries = files.log();
    this.node = node;
    this.callbackExecutor = callbackExecutor;
    this.timer = timer;
    this.whenClosed = whenClosed;
    this.barriers = new ReadBarrierBatcher(this::readIndex, callbackExecutor);
  }

  @Override
  public RaftGroupId id() {
    return id;
  }

  @Override
  public HostPort name() {
    return self;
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
    return store.snapshot(false);
  }

  @Override
  public RowSnapshot freezeRowsForLookups() {
    return store.snapshot(true);
  }

  @Override
  public CompletableFuture<RowSnapshot> freezeRowsAt(long index) {
    return machine.freezePoints().request(index);
  }

  @Override
  public CompletableFuture<O> propose(LogEntry proposed, long term) {
    LogEntry entry;
    try {
      entry = machine.beforeProposal(proposed, term);
    } catch (RowStoreClosedException | RowStoreFailedException e) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    RaftProposal<O> proposal = new RaftProposal<>(entry);
    Task task = new Task(ByteBuffer.wrap(entry.toByteArray()), proposal, term);
    gate.submit(proposal.outcome(), () -> enqueue(() -> node.apply(task), proposal.outcome()));
    return proposal.outcome();
  }

  /** JRaft throws if a request reaches a node that is shutting down, or has shut down. */
  private void enqueue(Runnable request, CompletableFuture<?> outcome) {
    try {
      request.run();
    } catch (RuntimeException e) {
      outcome.completeExceptionally(isClosing ? new NotLeaderException(null) : e);
    }
  }

  @Override
  public CompletableFuture<@Nullable Void> pauseProposals() {
    return gate.close();
  }

  @Override
  public long leaderTerm() {
    return machine.leaderTerm();
  }

  @Override
  public CompletableFuture<Boolean> transferLeadership(HostPort member) {
    long term = leaderTerm();
    Status begun = node.transferLeadershipTo(JRaftHost.peer(member));
    if (!begun.isOk()) {
      log.info("group {}: cannot transfer leadership to {}: {}", id, member, begun.getErrorMsg());
      return CompletableFuture.completedFuture(false);
    }
    return machine.awaitTransfer(term);
  }

  @Override
  public void resumeProposals() {
    gate.open();
  }

  @Override
  public CompletableFuture<@Nullable Void> readBarrier(long mark) {
    return machine.isLeader() && isAlone()
        ? CompletableFuture.completedFuture(null)
        : barriers.barrier(mark);
  }

  @Override
  public long barrierMark() {
    return barriers.mark();
  }

  private CompletableFuture<@Nullable Void> readIndex() {
    CompletableFuture<@Nullable Void> passed = new CompletableFuture<>();
    Future<?> timeout =
        timer.schedule(
            () -> completeBarrier(/* isConfirmed= */ false, passed),
            READ_INDEX_SECONDS_MAX,
            TimeUnit.SECONDS);
    ReadIndexClosure confirmed =
        new ReadIndexClosure(NO_JRAFT_TIMEOUT) {
          @Override
          public void run(Status status, long index, byte[] context) {
            timeout.cancel(false);
            completeBarrier(status.isOk(), passed);
          }
        };
    enqueue(() -> node.readIndex(NO_CONTEXT, confirmed), passed);
    return passed;
  }

  @Override
  public int pendingBarriers() {
    return barriers.pending();
  }

  @Override
  public int pendingProposals() {
    return gate.pending();
  }

  /** Changes threads, because JRaft holds locks in its callback and the timer is shared. */
  private void completeBarrier(boolean isConfirmed, CompletableFuture<@Nullable Void> passed) {
    callbackExecutor.execute(
        () -> {
          if (isConfirmed) {
            passed.complete(null);
          } else if (node.isLeader(false)) {
            passed.completeExceptionally(
                new ErrorCodeException(ErrorCode.BUSY, "no majority confirms the leader"));
          } else {
            passed.completeExceptionally(new NotLeaderException(null));
          }
        });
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

  @Override
  public Optional<HostPort> leader() {
    PeerId leader = node.getLeaderId();
    return leader == null || leader.isEmpty() ? Optional.empty() : Optional.of(address(leader));
  }

  static HostPort address(PeerId peer) {
    return HostPort.parse(peer.getEndpoint().toString());
  }

  @Override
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
                peers.stream().map(JRaftReplica::address).collect(Collectors.toUnmodifiableSet()));
  }

  @Override
  public CompletableFuture<@Nullable Void> changeMembers(Set<HostPort> members) {
    if (machine.isDamaged()) { // with a second member it would stop, and leave no majority
      return CompletableFuture.failedFuture(
          new ErrorCodeException(
              ErrorCode.WRONG_STATE,
              "the leader's replica of group %s is damaged, so it takes no new member: see 'curvefs cluster'"
                  .formatted(id)));
    }
    return change(JRaftHost.configuration(members));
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

  @Override
  public void derive(Path directory, List<HostPort> members, DerivedRows rows) throws IOException {
    Path partial = directory.resolveSibling(directory.getFileName() + RaftHost.PARTIAL_SUFFIX);
    LocalFiles.deleteTree(partial);
    Files.createDirectories(partial);
    Path state = partial.resolve(JRaftHost.STATE);
    try (ReplicaRowStore derived = store.derive(state, rows)) {
      InitialSnapshotWriter.writeDerived(partial, derived, members);
    }
    LocalFiles.deleteTree(state); // rows without a log would count as damage
    LocalFiles.publish(partial, directory);
  }

  @Override
  public void campaign() {
    TimeoutNowRequest request =
        TimeoutNowRequest.newBuilder()
            .setGroupId(node.getGroupId())
            .setServerId(JRaftHost.peer(self).toString())
            .setPeerId(JRaftHost.peer(self).toString())
            .setTerm(InitialSnapshotWriter.DERIVED_TERM)
            .build();
    RpcRequestClosure unanswered =
        new RpcRequestClosure(null) {
          @Override
          public void sendResponse(Message response) {}
        };
    ((RaftServerService) node).handleTimeoutNowRequest(request, unanswered);
  }

  @Override
  public ReplicaRaftProgress position() {
    return new ReplicaRaftProgress(
        machine.isLeader(),
        machine.newestTerm(),
        node.getLastLogIndex(),
        node.getLastCommittedIndex(),
        node.getLastAppliedLogIndex());
  }

  @Override
  public DurableState durableState() {
    // A leader may apply an entry before it has stored it, and an uncommitted one may be cut off.
    return DurableState.newBuilder()
        .setGroup(id.value())
        .setTerm(files.storedTerm())
        .setIndex(Math.min(node.getLastAppliedLogIndex(), entries.getLastLogIndex()))
        .build();
  }

  @Override
  public long firstLogIndex() {
    return entries.getFirstLogIndex();
  }

  @Override
  public SnapshotTraffic snapshotTraffic() {
    return files.snapshots().traffic();
  }

  @Override
  public Duration logWriteAge() {
    return entries.writeAge();
  }

  @Override
  public long logBytes() {
    return entries.bytes();
  }

  @Override
  public ReplicaRowStore.SizeStats storeStats() {
    return store.sizeStats();
  }

  @Override
  public void flushRows() {
    store.flush();
  }

  @Override
  public boolean isLastCopy() {
    // After a start, the state machine knows only the members that it has applied so far.
    return ((JRaftNode) node).getCurrentConf().listPeers().equals(List.of(JRaftHost.peer(self)));
  }

  @Override
  public void verifyFiles(LongConsumer onRead) throws IOException {
    files.verify(onRead);
  }

  @Override
  public CompletableFuture<Boolean> snapshot() {
    CompletableFuture<Boolean> done = new CompletableFuture<>();
    node.snapshot(status -> done.complete(status.isOk()));
    return done;
  }

  @Override
  public void close() {
    isClosing = true;
    node.shutdown();
    NodeManager.getInstance().removeAddress(JRaftHost.peer(self).getEndpoint());
    try {
      node.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    store.close();
    whenClosed.run();
  }
}
