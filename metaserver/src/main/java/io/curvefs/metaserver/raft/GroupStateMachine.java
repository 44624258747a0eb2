package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Iterator;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.StateMachineAdapter;
import com.alipay.sofa.jraft.entity.LeaderChangeContext;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.error.RaftException;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.Replica;
import io.curvefs.metaserver.store.StateStore;
import io.curvefs.metaserver.store.StoreFailedException;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.LogEntry;
import io.curvefs.rpc.NotLeaderException;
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
 * Joins JRaft to a {@link Replica}: entries of one call become one write batch, which carries the
 * applied index too. Called by JRaft's one state machine thread.
 *
 * @param <O> what the replica answers
 */
final class GroupStateMachine<O> extends StateMachineAdapter {
  private static final Logger log = LoggerFactory.getLogger(GroupStateMachine.class);

  /** Directory of a snapshot that holds the store's files. */
  private static final String STATE = "state";

  private final GroupId group;
  private final Replica<O> replica;
  private final StateStore store;
  private final int flushEntries;
  private final GroupMetrics metrics;
  private final Consumer<String> fatal;

  /** The newest in which this server led or followed. */
  private volatile long newestTerm;

  /** The last terms in which the log was told so of the leader: a bad line is told once in each. */
  private long silentTerm;

  private long heardAgainTerm;

  /** Whether the group has other members, who could bring back what is lost here, or lead. */
  private volatile boolean hasOthers;

  /** Whether an entry cannot be applied, whatever becomes of the disk. */
  private volatile boolean badEntry;

  /** Index of the last entry whose rows are in the store. */
  private long applied;

  /** {@link #applied} when the store was last told to flush. */
  private long flushed;

  @GuardedBy("this")
  private @Nullable LeadershipListener leadership;

  /** Negative while this server does not lead. */
  @GuardedBy("this")
  private long term = -1;

  /** Completes with whether another member leads; null: the lead is not being handed over. */
  @GuardedBy("this")
  private @Nullable CompletableFuture<Boolean> handOver;

  /**
   * @param hasOthers whether the group has other members, until its log tells
   */
  GroupStateMachine(
      GroupId group,
      Replica<O> replica,
      StateStore store,
      boolean hasOthers,
      int flushEntries,
      GroupMetrics metrics,
      Consumer<String> fatal) {
    this.fatal = fatal;
    this.group = group;
    this.replica = replica;
    this.store = store;
    this.hasOthers = hasOthers;
    this.flushEntries = flushEntries;
    this.metrics = metrics;
    this.applied = storedIndex(store);
    this.flushed = applied;
  }

  /** The index of the last entry whose rows are in a store. */
  static long storedIndex(StateStore store) {
    byte[] stored = store.get(Keys.appliedIndex());
    return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
  }

  /** Sets who hears of leadership from now on; it hears at once of one that has begun already. */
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
  synchronized long ledTerm() {
    return term;
  }

  long newestTerm() {
    return newestTerm;
  }

  boolean hasOthers() {
    return hasOthers;
  }

  /**
   * The lead of a term is being handed over.
   *
   * @return whether another member has it; false: this server leads on
   */
  synchronized CompletableFuture<Boolean> handedOver(long from) {
    if (term != from) {
      return CompletableFuture.completedFuture(true);
    }
    if (handOver == null) {
      handOver = new CompletableFuture<>();
    }
    return handOver;
  }

  private synchronized @Nullable CompletableFuture<Boolean> endHandOver() {
    CompletableFuture<Boolean> ended = handOver;
    handOver = null;
    return ended;
  }

  private void lead(long newTerm) {
    change(newTerm);
    CompletableFuture<Boolean> ended = endHandOver();
    if (ended != null) {
      ended.complete(newTerm < 0); // else this server was elected again
    }
  }

  private synchronized void change(long newTerm) {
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

  private record Answered<O>(Proposal<O> proposal, O outcome) {}

  @Override
  public void onApply(Iterator entries) {
    long begun = System.nanoTime();
    WriteSet rows = new WriteSet(store.ofWriter());
    List<Answered<O>> answers = new ArrayList<>();
    long last = applied;
    Proposal<O> failing = null;
    try {
      while (entries.hasNext()) {
        long index = entries.getIndex();
        failing = proposal(entries.done());
        if (index > applied) {
          LogEntry entry = failing != null ? failing.entry() : parse(entries.getData());
          O outcome = replica.apply(entry, index, rows);
          rows.mark();
          if (failing != null) {
            answers.add(new Answered<>(failing, outcome));
            metrics.applied(entry.getBodyCase());
          }
          last = index;
        }
        entries.next();
      }
      failing = null;
      if (last > applied) {
        rows.put(Keys.appliedIndex(), ByteBuffer.allocate(8).putLong(last).array());
        store.write(rows);
        applied = last;
        flushIfDue();
      }
    } catch (RuntimeException | IOException e) {
      log.error("group {} stops on this server: entry {} cannot be applied", group, last + 1, e);
      badEntry = !(e instanceof StoreFailedException);
      // Other members carry it out: who asks the next leader gets the answer.
      NotLeaderException elsewhere = new NotLeaderException(null);
      if (failing != null) {
        failing.fail(elsewhere);
      }
      answers.forEach(answer -> answer.proposal.fail(elsewhere));
      entries.setErrorAndRollback(1, new Status(RaftError.ESTATEMACHINE, "%s", e.toString()));
      return;
    }
    metrics.batchApplied(System.nanoTime() - begun);
    for (Answered<O> answer : answers) {
      metrics.committed(answer.proposal.ageNanos());
      answer.proposal.succeed(answer.outcome);
    }
  }

  /** Without it who is killed again and again would have more to apply at each start. */
  private void flushIfDue() {
    if (applied - flushed >= flushEntries) {
      store.flushSoon();
      flushed = applied;
    }
  }

  @SuppressWarnings("unchecked") // every closure that we propose is one
  private @Nullable Proposal<O> proposal(@Nullable Closure done) {
    return (Proposal<O>) done;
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
    try {
      save(store, writer);
      done.run(Status.OK());
    } catch (IOException e) {
      log.error("group {}: cannot create a snapshot", group, e);
      // Not EIO, which would end the group here: the log has all, and the next one may succeed.
      done.run(new Status(RaftError.EINTERNAL, "%s", e.toString()));
    }
  }

  /** Writes the rows of a store into a snapshot. */
  static void save(StateStore store, SnapshotWriter writer) throws IOException {
    for (String file : store.checkpoint(Path.of(writer.getPath(), STATE))) {
      if (!writer.addFile(STATE + "/" + file)) {
        throw new IOException("cannot add " + file + " to the snapshot");
      }
    }
  }

  @Override
  public boolean onSnapshotLoad(SnapshotReader reader) {
    SnapshotMeta meta = reader.load();
    if (meta.getLastIncludedIndex() <= applied) {
      return true; // at start: the store itself is newer than its snapshot
    }
    try {
      store.restore(Path.of(reader.getPath(), STATE));
      applied = storedIndex(store);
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
    if (newTerm == ledTerm()) {
      log.info("group {}: leader transfer timed out; this server is still the leader", group);
      CompletableFuture<Boolean> ended = endHandOver();
      if (ended != null) {
        ended.complete(false);
      }
      return;
    }
    log.info("group {}: became leader in term {}", group, newTerm);
    newestTerm = newTerm;
    lead(newTerm);
  }

  @Override
  public void onLeaderStop(Status status) {
    if (status.getRaftError() == RaftError.ETRANSFERLEADERSHIP) {
      // It may come to nothing, and the term goes on: what only its leader knows must not begin
      // anew.
      return;
    }
    log.info("group {}: no longer leader: {}", group, status.getErrorMsg());
    lead(-1);
  }

  @Override
  public void onStartFollowing(LeaderChangeContext leader) {
    boolean isNew = leader.getTerm() != newestTerm;
    newestTerm = leader.getTerm();
    if (ledTerm() >= 0) {
      log.info("group {}: transferred leadership to {}", group, leader.getLeaderId());
      lead(-1);
    } else if (isNew) {
      log.info("group {}: following leader {} in term {}", group, leader.getLeaderId(), newestTerm);
    } else if (silentTerm == newestTerm && heardAgainTerm != newestTerm) {
      heardAgainTerm = newestTerm;
      log.info("group {}: contact with leader {} restored", group, leader.getLeaderId());
    }
  }

  @Override
  public void onStopFollowing(LeaderChangeContext leader) {
    if (leader.getStatus().getRaftError() == RaftError.ERAFTTIMEDOUT && silentTerm != newestTerm) {
      silentTerm = newestTerm;
      log.info(
          "group {}: lost contact with leader {}; a majority must elect a new one",
          group,
          leader.getLeaderId());
    }
  }

  @Override
  public void onError(RaftException failure) {
    log.error("group {} has stopped on this server", group, failure);
    lead(-1);
    if (badEntry) {
      return; // it would stop it again at each start, and with it all other groups
    }
    fatal.accept(
        "group "
            + group
            + " has stopped, see the log: check for a full or failing disk, then restart the server");
  }
}
