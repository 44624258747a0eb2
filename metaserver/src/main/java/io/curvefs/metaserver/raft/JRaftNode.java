package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.core.Replicator;
import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequestClosure;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.alipay.sofa.jraft.util.RpcFactoryHelper;
import com.alipay.sofa.jraft.util.Utils;
import com.google.protobuf.Message;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft node that handles heartbeats and new entries on the I/O thread that received them, which
 * saves up to two wake-ups each. All groups share those threads, so a request that might wait for a
 * disk or for the node's lock goes to a thread of its own group. Thread-safe.
 */
final class JRaftNode extends NodeImpl {
  private static final int IDLE_THREAD_SECONDS = 60;

  /** A member that has not responded for this many election timeouts counts as down. */
  private static final int SILENT_ELECTIONS_MAX = 15;

  /** The limit on the entries in memory that a member has received while it catches up. */
  static final int UNAPPLIED_BYTES_MAX = 16 << 20;

  /** What an entry takes in memory besides its data. */
  private static final int ENTRY_OVERHEAD_BYTES = 256;

  /** JRaft has no method that returns the positions of the other members. */
  private static final VarHandle REPLICATORS = replicatorsField();

  private final RaftGroupLogStorage entries;

  /** See {@link ReplicaWatcher#committedElsewhere}. */
  private final long committedElsewhere;

  private final ReplicaWatcher watcher;

  private final Executor appendThread =
      new ThreadPoolExecutor(
          0,
          1,
          IDLE_THREAD_SECONDS,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(Utils.MAX_APPEND_ENTRIES_TASKS_PER_THREAD),
          new DefaultThreadFactory("raft-append", true));

  /** The requests that {@link #appendThread} has not finished. No later request overtakes them. */
  private final AtomicInteger queued = new AtomicInteger();

  /** The mean size of the entries that were last refused, or 0 if none ever were. */
  private volatile int refusedEntryBytes;

  JRaftNode(String group, PeerId self, RaftGroupLogStorage entries, ReplicaWatcher watcher) {
    super(group, self);
    this.entries = entries;
    this.committedElsewhere = watcher.committedElsewhere();
    this.watcher = watcher;
  }

  private static VarHandle replicatorsField() {
    try {
      return MethodHandles.privateLookupIn(NodeImpl.class, MethodHandles.lookup())
          .findVarHandle(NodeImpl.class, "replicatorGroup", ReplicatorGroup.class);
    } catch (ReflectiveOperationException e) {
      throw new LinkageError("this version of JRaft is not supported", e);
    }
  }

  /**
   * Returns the lowest index that this leader will send next to a responsive member, including one
   * that is being added. Returns {@link Long#MAX_VALUE} if there is none. Takes no lock.
   */
  long nextIndexMin() {
    long silentMillisMax = (long) SILENT_ELECTIONS_MAX * getOptions().getElectionTimeoutMs();
    long now = Utils.monotonicMs();
    return ((ReplicatorGroup) REPLICATORS.get((NodeImpl) this))
        .listReplicators().stream()
            .filter(member -> now - Replicator.getLastRpcSendTimestamp(member) < silentMillisMax)
            .mapToLong(Replicator::getNextIndexUnsafe)
            .filter(index -> index >= 0)
            .min()
            .orElse(Long.MAX_VALUE);
  }

  /**
   * Slows a member that receives a long backlog faster than it applies it, because JRaft keeps all
   * unapplied entries in memory. The leader has committed these entries already, so no write waits.
   */
  @Override
  public @Nullable Message handleAppendEntriesRequest(
      AppendEntriesRequest request, RpcRequestClosure done) {
    return mustWait(request)
        ? RpcFactoryHelper.responseFactory()
            .newResponse(
                AppendEntriesResponse.getDefaultInstance(), RaftError.EBUSY, "applying a backlog")
        : super.handleAppendEntriesRequest(request, done);
  }

  /**
   * After a refusal, the leader sends a probe, and reads its log again as soon as that is accepted.
   * Probes therefore wait until there is room for many entries. They wait only while this member
   * applies entries, so the wait always ends. A heartbeat has no data, and never waits.
   */
  private boolean mustWait(AppendEntriesRequest request) {
    int count = request.getEntriesCount();
    if (!request.hasData() || request.getCommittedIndex() <= request.getPrevLogIndex() + count) {
      return false;
    }
    try {
      long applied = getLastAppliedLogIndex();
      if (count == 0) {
        return getLastCommittedIndex() > applied
            && (request.getPrevLogIndex() - applied) * refusedEntryBytes > UNAPPLIED_BYTES_MAX / 2;
      }
      int entryBytes = ENTRY_OVERHEAD_BYTES + request.getData().size() / count;
      boolean isFull = (request.getPrevLogIndex() - applied) * entryBytes > UNAPPLIED_BYTES_MAX;
      if (isFull) {
        refusedEntryBytes = entryBytes;
      }
      return isFull;
    } catch (IllegalStateException stopped) {
      return false; // JRaft rejects the request
    }
  }

  @Override
  public Message handlePreVoteRequest(RequestVoteRequest request) {
    return mayVoteFor(request) ? super.handlePreVoteRequest(request) : refusal();
  }

  @Override
  public Message handleRequestVoteRequest(RequestVoteRequest request) {
    return mayVoteFor(request) ? super.handleRequestVoteRequest(request) : refusal();
  }

  private boolean mayVoteFor(RequestVoteRequest request) {
    PeerId candidate = PeerId.parsePeer(request.getServerId());
    return request.getLastLogIndex() >= committedElsewhere
        && (candidate == null || watcher.mayVoteWith(JRaftReplica.address(candidate)));
  }

  /** Has no term, so that it changes nothing at the candidate. */
  private static Message refusal() {
    return RequestVoteResponse.newBuilder().setTerm(0).setGranted(false).build();
  }

  /** A node starts an election only after a majority has granted its pre-vote. */
  @Override
  public void handlePreVoteResponse(PeerId peer, long term, RequestVoteResponse response) {
    if (!response.getGranted()
        || (getLastLogIndex() >= committedElsewhere
            && watcher.mayVoteWith(JRaftReplica.address(peer)))) {
      super.handlePreVoteResponse(peer, term, response);
    }
  }

  /**
   * Runs the handler of a request, in the order of arrival and without blocking the caller.
   *
   * @throws RejectedExecutionException if too many requests are queued
   */
  void dispatch(AppendEntriesRequest request, Runnable handler) {
    if (queued.get() == 0 && writeLock.tryLock()) {
      try {
        if (needsNoDisk(request)) {
          handler.run();
          return;
        }
      } finally {
        writeLock.unlock();
      }
    }
    queued.incrementAndGet();
    try {
      appendThread.execute(
          () -> {
            try {
              handler.run();
            } finally {
              queued.decrementAndGet();
            }
          });
    } catch (RejectedExecutionException e) {
      queued.decrementAndGet();
      throw e;
    }
  }

  /**
   * JRaft writes its vote file when the term or leader changes, and reads the entries that a
   * request follows or overlaps. Neither happens if the known leader continues the log after an
   * entry of its own term, because the last entry is in memory.
   */
  private boolean needsNoDisk(AppendEntriesRequest request) {
    LogId written = entries.lastWritten();
    PeerId leader = getLeaderId();
    return getNodeState() == State.STATE_FOLLOWER
        && leader != null
        && leader.toString().equals(request.getServerId())
        && written != null
        && written.getTerm() == request.getTerm()
        && getLastLogIndex() == request.getPrevLogIndex();
  }
}
