package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.LeaderChangeContext;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adapts a {@link LogEntryApplier} to JRaft. The entries of one call become one write batch, which
 * also stores the applied index. Called by JRaft's single state machine thread.
 *
 * @param <O> the replica's outcome type
 */
final class GroupStateMachine<O> extends StateMachineAdapter {
  private static final Logger log = LoggerFactory.getLogger(GroupStateMachine.class);

  /** Directory of a snapshot that holds the store's files. */
  private static final String STATE = "state";

  private final RaftGroupId group;
  private final LogEntryApplier<O> replica;
  private final ReplicaRowStore store;
  private final int flushEntries;
  private final SnapshotThreshold snapshotThreshold;
  private final RaftGroupMetrics metrics;
  private final ReplicaWatcher watcher;
  private final Consumer<String> fatal;
  private final FreezePoints freezePoints;

  /** The latest term in which this server led or followed. */
  private volatile long newestTerm;

  /**
   * The last terms in which loss and recovery of contact with the leader were logged, so that a
   * flaky link is logged once per term.
   */
  private long contactLostTerm;

  private long contactRestoredTerm;

  /**
   * Whether the group has other members, which could restore data lost here or take over as leader.
   */
  private volatile boolean hasOthers;

  /** Whether an entry failed to apply for a reason unrelated to the disk. */
  private volatile boolean badEntry;

  /** Index of the last entry whose rows are in the store. */
  private long applied;

  /** The value of {@link #applied} when a flush was last requested. */
  private long flushed;

  @GuardedBy("this")
  private @Nullable LeadershipListener leadership;

  /** Negative while this server does not lead. */
  @GuardedBy("this")
  private long term = -1;

  /**
   * Completes with whether another member became leader. Null if no leadership transfer is in
   * progress.
   */
  @GuardedBy("this")
  private @Nullable CompletableFuture<Boolean> leadershipTransfer;

  /**
   * Creates the state machine.
   *
   * @param hasOthers whether the group has other members; used until a configuration is committed
   */
  GroupStateMachine(
      RaftGroupId group,
      LogEntryApplier<O> replica,
      ReplicaRowStore store,
      boolean hasOthers,
      int flushEntries,
      SnapshotThreshold snapshotThreshold,
      RaftGroupMetrics metrics,
      ReplicaWatcher watcher,
      Consumer<String> fatal) {
    this.watcher = watcher;
    this.fatal = fatal;
    this.group = group;
    this.replica = replica;
    this.store = store;
    this.hasOthers = hasOthers;
    this.flushEntries = flushEntries;
    this.snapshotThreshold = snapshotThreshold;
    this.metrics = metrics;
    this.applied = storedIndex(store);
    this.flushed = applied;
    this.freezePoints = new FreezePoints(() -> store.snapshot(false));
  }

  /** The index of the last entry whose rows are in a store. */
  static long storedIndex(ReplicaRowStore store) {
    byte[] stored = store.get(RowKeys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  /**
   * Sets the leadership listener, and notifies it immediately if this server is already the leader.
   */
  synchronized void listen(LeadershipListener listener) {
    leadership = listener;
    if (term >= 0) {
      listener.started(term);
    }
  }

  synchronized boolean isLeader() {
    return term >= 0;
  }

  /** The term in which this server leads; negative while it does not. */
  synchronized long leaderTerm() {
    return term;
  }

  /** See {@link LogEntryApplier#beforeProposal}. */
  LogEntry beforeProposal(LogEntry entry, long term) {
    return replica.beforeProposal(entry, term, store);
  }

  FreezePoints freezePoints() {
    return freezePoints;
  }

  long newestTerm() {
    return newestTerm;
  }

  boolean isDamaged() {
    return watcher.isDamaged();
  }

  boolean hasOthers() {
    return hasOthers;
  }

  /**
   * Waits for the leadership transfer begun in the given term.
   *
   * @return a future of whether another member became leader; false if this server remains the
   *     leader
   */
  synchronized CompletableFuture<Boolean> awaitTransfer(long from) {
    if (term != from) {
      return CompletableFuture.completedFuture(true);
    }
    if (leadershipTransfer == null) {
      leadershipTransfer = new CompletableFuture<>();
    }
    return leadershipTransfer;
  }

  private synchronized @Nullable CompletableFuture<Boolean> endTransfer() {
    CompletableFuture<Boolean> ended = leadershipTransfer;
    leadershipTransfer = null;
    return ended;
  }

  private void setLeaderTerm(long newTerm) {
    updateTermAndNotify(newTerm);
    CompletableFuture<Boolean> ended = endTransfer();
    if (ended != null) {
      ended.complete(newTerm < 0); // false if this server was re-elected
    }
  }

  private synchronized void updateTermAndNotify(long newTerm) {
    long before = term;
    term = newTerm;
    if (leadership == null) {
      return;
    }
    if (before >= 0) {
      leadership.stopped();
    }
    if (newTerm >= 0) {
      leadership.started(newTerm);
    }
  }

  private record AppliedProposal<O>(RaftProposal<O> proposal, O outcome) {}

  @Override
  public void onApply(Iterator entries) {
    long begun = System.nanoTime();
    WriteSet rows = new WriteSet(store.writerView());
    List<AppliedProposal<O>> answers = new ArrayList<>();
    long last = applied;
    RaftProposal<O> failing = null;
    try {
      while (entries.hasNext()) {
        long index = entries.getIndex();
        failing = proposal(entries.done());
        snapshotThreshold.add(entries.getData().remaining());
        if (index > applied) {
          LogEntry entry = failing != null ? failing.entry() : parse(entries.getData());
          O outcome = replica.apply(entry, index, rows);
          rows.mark();
          if (failing != null) {
            answers.add(new AppliedProposal<>(failing, outcome));
            metrics.applied(entry.getBodyCase());
          }
          last = index;
          if (entry.hasCheck() || freezePoints.includes(index)) {
            write(rows, index);
            rows = new WriteSet(store.writerView());
          }
          if (entry.hasCheck()) {
            watcher.onCheck(index, entry.getCheck(), store.snapshot(false));
          }
        }
        entries.next();
      }
      failing = null;
      if (last > applied) {
        write(rows, last);
      }
    } catch (RuntimeException | IOException e) {
      log.error("group {} stops on this server: entry {} cannot be applied", group, last + 1, e);
      badEntry = !(e instanceof RowStoreFailedException);
      // Other members will apply the entry, so a retry on the next leader gets the outcome.
      NotLeaderException elsewhere = new NotLeaderException(null);
      if (failing != null) {
        failing.fail(elsewhere);
      }
      answers.forEach(answer -> answer.proposal.fail(elsewhere));
      entries.setErrorAndRollback(1, new Status(RaftError.ESTATEMACHINE, "%s", e.toString()));
      return;
    }
    metrics.batchApplied(System.nanoTime() - begun);
    for (AppliedProposal<O> answer : answers) {
      metrics.committed(answer.proposal.ageNanos());
      answer.proposal.succeed(answer.outcome);
    }
  }

  private void write(WriteSet rows, long last) {
    rows.put(RowKeys.appliedIndex(), ByteBuffer.allocate(8).putLong(last).array());
    store.write(rows);
    applied = last;
    freezePoints.written(last);
    flushIfDue();
  }

  /**
   * Flushes periodically. Otherwise a server that is killed repeatedly would have more entries to
   * replay at each start.
   */
  private void flushIfDue() {
    if (applied - flushed >= flushEntries) {
      store.flushAsync();
      flushed = applied;
    }
  }

  @SuppressWarnings("unchecked") // every closure that we propose is a RaftProposal
  private @Nullable RaftProposal<O> proposal(@Nullable Closure done) {
    return (RaftProposal<O>) done;
  }

  private static LogEntry parse(ByteBuffer data) throws IOException {
    try {
      return LogEntry.parseFrom(data);
    } catch (InvalidProtocolBufferException e) {
      throw new IOException("a log entry is damaged", e);
    }
  }

  @Override
  public void onSnapshotSave(SnapshotWriter writer, Closure done) {
    if (watcher.isDamaged()) { // the last snapshot and the log may still have the lost rows
      done.run(new Status(RaftError.EINTERNAL, "the replica is damaged"));
      return;
    }
    try {
      save(store, writer);
      keepSecondCopy(writer.getPath());
      snapshotThreshold.reset();
      done.run(Status.OK());
    } catch (IOException e) {
      log.error("group {}: cannot create a snapshot", group, e);
      if (e instanceof DamagedDataException) {
        watcher.onDamage(String.valueOf(e.getMessage()));
      }
      // Not EIO, which would stop the group on this server: the log is complete, and the next
      // snapshot may succeed.
      done.run(new Status(RaftError.EINTERNAL, "%s", e.toString()));
    }
  }

  /**
   * Gives the coordinator's snapshot files of its own. Its rows are few, but no file system can be
   * opened without them, so they cannot be salvaged in part.
   */
  private void keepSecondCopy(String snapshot) {
    if (group.equals(RaftGroupId.COORDINATOR)) {
      try {
        RocksDbFiles.unshare(Path.of(snapshot, STATE));
      } catch (IOException e) {
        log.warn(
            "group {}: its snapshot still shares files with its rows: {}", group, e.toString());
      }
    }
  }

  /** Writes the rows of a store into a snapshot. */
  static void save(ReplicaRowStore store, SnapshotWriter writer) throws IOException {
    for (String file : store.checkpoint(Path.of(writer.getPath(), STATE))) {
      if (!writer.addFile(STATE + "/" + file)) {
        throw new IOException("cannot add " + file + " to the snapshot");
      }
    }
  }

  @Override
  public boolean onSnapshotLoad(SnapshotReader reader) {
    // JRaft never closes the reader of a received snapshot, which would keep it on disk for ever.
    try (reader) {
      if (reader.load().getLastIncludedIndex() > applied) { // at startup, the store may be newer
        watcher.onSnapshotLoad();
        store.restore(Path.of(reader.getPath(), STATE));
        applied = storedIndex(store);
      }
      keepSecondCopy(reader.getPath());
      return true;
    } catch (IOException e) {
      log.error("group {}: the snapshot cannot be loaded", group, e);
      return false;
    }
  }

  @Override
  public void onConfigurationCommitted(Configuration members) {
    hasOthers = members.size() > 1;
  }

  @Override
  public void onLeaderStart(long newTerm) {
    if (newTerm == leaderTerm()) {
      log.info("group {}: leader transfer timed out; this server is still the leader", group);
      CompletableFuture<Boolean> ended = endTransfer();
      if (ended != null) {
        ended.complete(false);
      }
      return;
    }
    log.info("group {}: became leader in term {}", group, newTerm);
    newestTerm = newTerm;
    setLeaderTerm(newTerm);
  }

  @Override
  public void onLeaderStop(Status status) {
    if (status.getRaftError() == RaftError.ETRANSFERLEADERSHIP) {
      // The transfer may fail and the term continue, so the leader's in-memory state must not be
      // reset.
      return;
    }
    log.info("group {}: no longer leader: {}", group, status.getErrorMsg());
    setLeaderTerm(-1);
  }

  @Override
  public void onStartFollowing(LeaderChangeContext leader) {
    boolean isNew = leader.getTerm() != newestTerm;
    newestTerm = leader.getTerm();
    if (leaderTerm() >= 0) {
      log.info("group {}: transferred leadership to {}", group, leader.getLeaderId());
      setLeaderTerm(-1);
    } else if (isNew) {
      log.info("group {}: following leader {} in term {}", group, leader.getLeaderId(), newestTerm);
    } else if (contactLostTerm == newestTerm && contactRestoredTerm != newestTerm) {
      contactRestoredTerm = newestTerm;
      log.info("group {}: contact with leader {} restored", group, leader.getLeaderId());
    }
  }

  @Override
  public void onStopFollowing(LeaderChangeContext leader) {
    Status status = leader.getStatus();
    // The target of a leader transfer gets the same error code. Only the text differs.
    if (status.getRaftError() == RaftError.ERAFTTIMEDOUT
        && !status.getErrorMsg().contains("begins to request_vote")
        && contactLostTerm != newestTerm) {
      contactLostTerm = newestTerm;
      log.info(
          "group {}: lost contact with leader {}; a majority must elect a new one",
          group,
          leader.getLeaderId());
    }
  }

  @Override
  public void onError(RaftException failure) {
    log.error("group {} has stopped on this server", group, failure);
    setLeaderTerm(-1);
    if (badEntry) {
      return; // exiting would recur at every start and take down all other groups too
    }
    fatal.accept(
        "group "
            + group
            + " has stopped, see the log: check for a full or failing disk, then restart the"
            + " server");
  }
}
