package io.curvefs.metaserver.simulation;

import io.curvefs.metaserver.raft.FreezePoints;
import io.curvefs.metaserver.raft.LeadershipListener;
import io.curvefs.metaserver.raft.RaftGroupMetrics;
import io.curvefs.metaserver.raft.ReplicaWatcher;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Applies entries and changes of leadership to one replica, in order and after a delay, like
 * JRaft's state machine thread. Its view therefore lags behind that of {@link SimulatedGroup}.
 *
 * @param <O> the state machine's outcome type
 */
final class ReplicaStateMachine<O> {
  private final SimulatedGroup group;
  private final SimulatedProcess process;
  private final SimulatedRowStore store;
  private final LogEntryApplier<O> applier;
  private final RaftGroupMetrics metrics;
  private final ReplicaWatcher watcher;
  private final FreezePoints freezePoints;
  private final Queue<Runnable> queue = new ArrayDeque<>();

  /** This replica's committed proposals that are not applied yet, by index. */
  private final Map<Long, CompletableFuture<O>> outcomes = new TreeMap<>();

  private @Nullable LeadershipListener listener;
  private long leaderTerm = -1;
  private boolean isScheduled;
  private boolean isClosed;

  ReplicaStateMachine(
      SimulatedGroup group,
      SimulatedProcess process,
      SimulatedRowStore store,
      LogEntryApplier<O> applier,
      RaftGroupMetrics metrics,
      ReplicaWatcher watcher) {
    this.watcher = watcher;
    this.group = group;
    this.process = process;
    this.store = store;
    this.applier = applier;
    this.metrics = metrics;
    this.freezePoints = new FreezePoints(store::snapshot);
  }

  FreezePoints freezePoints() {
    return freezePoints;
  }

  long leaderTerm() {
    return leaderTerm;
  }

  void listen(LeadershipListener newListener) {
    listener = newListener;
    if (leaderTerm >= 0) {
      newListener.started(leaderTerm);
    }
  }

  /** Starts a term as the leader, or stops leading if the term is negative. */
  void setLeaderTerm(long term) {
    long before = leaderTerm;
    leaderTerm = term;
    if (listener != null && before >= 0) {
      listener.stopped();
    }
    if (listener != null && term >= 0) {
      listener.started(term);
    }
  }

  /** Completes a proposal of this replica when the index has been applied. */
  @SuppressWarnings("unchecked") // the proposal was created by the replica that has this machine
  void completeAt(long index, Proposal.Command proposal) {
    outcomes.put(index, (CompletableFuture<O>) proposal.outcome());
  }

  /** Runs a step in the replica's process, after all earlier steps. */
  void enqueue(Duration delay, Runnable step) {
    queue.add(step);
    if (!isScheduled) {
      isScheduled = true;
      process.after(delay).execute(this::drain);
    }
  }

  private void drain() {
    while (!queue.isEmpty() && !process.isSuspended()) {
      queue.remove().run();
    }
    isScheduled = !queue.isEmpty();
    if (isScheduled) { // a hook has suspended the process
      process.after(Duration.ZERO).execute(this::drain);
    }
  }

  /** Applies all entries up to a committed index, in one batch. */
  void applyThrough(long last) {
    if (isClosed) {
      return;
    }
    CommittedLog log = group.log();
    if (store.checkpoint().index() < log.base().index()) {
      store.restore(log.base());
    }
    long first = store.checkpoint().index() + 1;
    if (first > last) {
      return;
    }
    WriteSet rows = new WriteSet(store);
    List<Runnable> replies = new ArrayList<>();
    List<LogEntry> proposed = new ArrayList<>();
    for (long index = first; index <= last; index++) {
      LogEntry entry = log.get(index);
      if (entry == null) {
        continue;
      }
      O result = apply(entry, index, rows);
      if (entry.hasCheck() || freezePoints.includes(index)) {
        store.write(index, rows);
        freezePoints.written(index);
        rows = new WriteSet(store);
      }
      if (entry.hasCheck()) {
        watcher.onCheck(index, entry.getCheck(), store.snapshot());
      }
      CompletableFuture<O> outcome = outcomes.remove(index);
      if (outcome != null) {
        metrics.applied(entry.getBodyCase());
        proposed.add(entry);
        replies.add(() -> acknowledge(entry, outcome, result));
      }
    }
    store.write(last, rows);
    freezePoints.written(last);
    log.recordApplied(store.checkpoint());
    proposed.forEach(entry -> group.runHooks(Step.APPLIED, entry, process));
    replies.addAll(queue); // the replies precede all later steps
    queue.clear();
    queue.addAll(replies);
  }

  LogEntry beforeProposal(LogEntry entry, long term) {
    return applier.beforeProposal(entry, term, store);
  }

  private O apply(LogEntry entry, long index, WriteSet rows) {
    try {
      O result = applier.apply(entry, index, rows);
      rows.put(RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(index).array());
      rows.mark();
      return result;
    } catch (RuntimeException e) {
      throw new AssertionError(
          "group %s cannot apply entry %s: %s".formatted(group.id(), index, entry), e);
    }
  }

  private void acknowledge(LogEntry entry, CompletableFuture<O> outcome, O result) {
    outcome.complete(result);
    group.runHooks(Step.ACKNOWLEDGED, entry, process);
  }

  void close() {
    isClosed = true;
    List<CompletableFuture<O>> unapplied = List.copyOf(outcomes.values());
    outcomes.clear();
    setLeaderTerm(-1);
    unapplied.forEach(outcome -> outcome.completeExceptionally(new NotLeaderException(null)));
  }
}
