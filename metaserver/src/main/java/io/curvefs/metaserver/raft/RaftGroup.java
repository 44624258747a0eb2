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
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.store.StateStore;
import io.curvefs.metaserver.store.View;
import io.curvefs.proto.LogEntry;
import io.curvefs.rpc.HostPort;
import io.curvefs.rpc.NotLeaderException;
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
 * This server's replica of one raft group. Thread-safe.
 *
 * @param <O> what its state machine answers
 */
public final class RaftGroup<O> implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RaftGroup.class);
  private static final byte[] NO_CONTEXT = new byte[0];

  private final GroupId id;
  private final HostPort self;
  private final GroupStateMachine<O> machine;
  private final StateStore store;
  private final GroupLog entries;
  private final RaftGroupService service;
  private final Node node;
  private final Executor answers;
  private final Runnable whenClosed;
  private final Gate gate = new Gate();

  /** The last change of members that this server has begun. */
  @GuardedBy("this")
  private CompletableFuture<@Nullable Void> changing = CompletableFuture.completedFuture(null);

  RaftGroup(
      GroupId id,
      HostPort self,
      GroupStateMachine<O> machine,
      StateStore store,
      GroupLog entries,
      RaftGroupService service,
      Node node,
      Executor answers,
      Runnable whenClosed) {
    this.id = id;
    this.self = self;
    this.machine = machine;
    this.store = store;
    this.entries = entries;
    this.service = service;
    this.node = node;
    this.answers = answers;
    this.whenClosed = whenClosed;
  }

  public GroupId id() {
    return id;
  }

  /** Sets the one who hears of this server's leadership; at once if it leads already. */
  public void listen(LeadershipListener listener) {
    machine.listen(listener);
  }

  /** The rows as far as they are applied here. Linearizable only behind {@link #readBarrier}. */
  public View rows() {
    return store;
  }

  /** The rows as they are now; see {@link #rows}. The caller closes them. */
  public StateStore.FrozenRows freezeRows() {
    return store.freeze();
  }

  /**
   * Puts an entry into the log.
   *
   * @param term in which it was made up; in another it is refused, so that nothing which an old
   *     leader chose (an id, a plan) is carried out behind a new leader's back
   * @return the state machine's answer once a majority has the entry on disk and it is applied
   *     here. Fails with {@link NotLeaderException}: whether it will be applied is open
   */
  public CompletableFuture<O> propose(LogEntry entry, long term) {
    Proposal<O> proposal = new Proposal<>(entry);
    Task task = new Task(ByteBuffer.wrap(entry.toByteArray()), proposal, term);
    gate.pass(proposal.outcome(), () -> node.apply(task));
    return proposal.outcome();
  }

  /**
   * Lets no entry of this server into the log until {@link #goOn}. They wait.
   *
   * @return completes when all that were under way have their outcome. Of a leader the {@link
   *     #rows} do not change from then on
   */
  public CompletableFuture<@Nullable Void> hold() {
    return gate.shut();
  }

  /** The term in which this server leads; negative while it does not. */
  public long ledTerm() {
    return machine.ledTerm();
  }

  /**
   * Has another member lead. Entries that are proposed meanwhile are refused with BUSY.
   *
   * @return whether it does; false: it could not in time, and this server leads on, in the same
   *     term
   */
  public CompletableFuture<Boolean> handOver(HostPort member) {
    long term = ledTerm();
    Status begun = node.transferLeadershipTo(RaftHost.peer(member));
    if (!begun.isOk()) {
      log.info("group {}: cannot transfer leadership to {}: {}", id, member, begun.getErrorMsg());
      return CompletableFuture.completedFuture(false);
    }
    return machine.handedOver(term);
  }

  /** Ends a {@link #hold}. */
  public void goOn() {
    gate.open();
  }

  /**
   * Completes when every change that was acknowledged before the call is in {@link #rows}: a read
   * that follows is linearizable (read-index of the Raft dissertation, section 6.4). The leader of
   * a group without other members need not ask anybody: what it has acknowledged it has applied.
   */
  public CompletableFuture<@Nullable Void> readBarrier() {
    if (machine.isLeader() && isAlone()) {
      return CompletableFuture.completedFuture(null);
    }
    CompletableFuture<@Nullable Void> passed = new CompletableFuture<>();
    node.readIndex(
        NO_CONTEXT,
        new ReadIndexClosure() {
          @Override
          public void run(Status status, long index, byte[] context) {
            // JRaft holds locks here: who asks it for anything now may wait for ever.
            answers.execute(() -> answer(status, passed));
          }
        });
    return passed;
  }

  private void answer(Status status, CompletableFuture<@Nullable Void> passed) {
    if (status.isOk()) {
      passed.complete(null);
    } else if (node.isLeader(false)) {
      passed.completeExceptionally(
          new RefusedException(Refusal.BUSY, "no majority confirms the leader"));
    } else {
      passed.completeExceptionally(new NotLeaderException(null));
    }
  }

  /** Until the others have agreed that they are none any more, they may have another leader. */
  private boolean isAlone() {
    try {
      return !machine.hasOthers() && node.listPeers().size() == 1;
    } catch (IllegalStateException e) {
      return false; // not the leader, after all
    }
  }

  /** The leader's name in raft, as far as it is known here. */
  public Optional<HostPort> leader() {
    PeerId leader = node.getLeaderId();
    return leader == null || leader.isEmpty() ? Optional.empty() : Optional.of(address(leader));
  }

  private static HostPort address(PeerId peer) {
    return HostPort.parse(peer.getEndpoint().toString());
  }

  /**
   * The raft addresses of the members. Fails with {@link NotLeaderException} unless this server
   * leads, and with BUSY while they change.
   */
  public synchronized CompletableFuture<Set<HostPort>> members() {
    List<PeerId> peers;
    try {
      peers = node.listPeers();
    } catch (IllegalStateException e) { // JRaft's, for not being the leader
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    // JRaft tells that members change only to those who want to change them: to what they are.
    return change(new Configuration(peers))
        .thenApply(
            done -> peers.stream().map(RaftGroup::address).collect(Collectors.toUnmodifiableSet()));
  }

  /**
   * Takes a step towards a group of which one server is a member and another is not. A new member
   * must run, and gets all that the group has before it votes; a majority stays able to work.
   * Repeatable, also under a next leader, until the members are as wanted: a leader that is to go
   * has another one lead first, which then has to be asked.
   *
   * @param added raft address; null: none
   * @param removed raft address; null: none
   * @param giveWay has another member lead, one that need not catch up before it can
   * @return the members now. Fails with {@link NotLeaderException}, with BUSY while they change,
   *     and with WRONG_STATE when the new member does not take what it is sent: then they are as
   *     before
   */
  public CompletableFuture<Set<HostPort>> replaceMember(
      @Nullable HostPort added,
      @Nullable HostPort removed,
      Supplier<CompletableFuture<Boolean>> giveWay) {
    return members()
        .thenCompose(
            now -> {
              boolean isToGo = self.equals(removed) && now.contains(self);
              if (isToGo && now.size() > 1) {
                return giveWay
                    .get()
                    .thenCompose(
                        done -> CompletableFuture.failedFuture(new NotLeaderException(null)));
              }
              Set<HostPort> next = new HashSet<>(now);
              if (added != null) {
                next.add(added);
              }
              if (removed != null && !isToGo) {
                next.remove(removed);
              }
              return next.equals(now)
                  ? CompletableFuture.completedFuture(now)
                  : change(RaftHost.configuration(next)).thenApply(done -> Set.copyOf(next));
            });
  }

  private synchronized CompletableFuture<@Nullable Void> change(Configuration members) {
    if (!changing.isDone()) { // between two steps of it JRaft would begin another change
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
                new RefusedException(
                    Refusal.WRONG_STATE,
                    "the new member cannot catch up with group %s: check that its server is running (%s)"
                        .formatted(id, status.getErrorMsg())));
          } else {
            changed.completeExceptionally(new NotLeaderException(null));
          }
        });
    return changed;
  }

  private RefusedException busyChanging() {
    return new RefusedException(Refusal.BUSY, "group " + id + " is changing its members");
  }

  /** Where this replica stands now. */
  public GroupPosition position() {
    return new GroupPosition(
        machine.isLeader(),
        machine.newestTerm(),
        node.getLastLogIndex(),
        node.getLastCommittedIndex(),
        node.getLastAppliedLogIndex());
  }

  /** Bytes of the log on the disk, about. */
  public long logBytes() {
    return entries.bytes();
  }

  /** What the rows take, in memory and on disk. */
  public StateStore.Figures figures() {
    return store.figures();
  }

  /** Asks JRaft for a snapshot now; the log before it can go. */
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
