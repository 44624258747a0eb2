package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DerivedRows;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.DurableState;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.SnapshotTraffic;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.NotLeaderException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * This server's replica of one Raft group: the replicated log and the rows that it produces.
 * Thread-safe.
 *
 * @param <O> the state machine's outcome type
 */
public interface RaftGroupReplica<O> extends AutoCloseable {
  /** A log write that takes longer than this means that the disk hangs. */
  Duration HUNG_WRITE_AGE = Duration.ofSeconds(30);

  RaftGroupId id();

  /** Returns this server's Raft name. */
  HostPort name();

  /**
   * Sets the leadership listener, and notifies it immediately if this server is already the leader.
   */
  void listen(LeadershipListener listener);

  /**
   * Returns the rows as applied on this server. Reads are linearizable only after {@link
   * #readBarrier}.
   */
  RowView rows();

  /** Returns a snapshot of the current {@link #rows}. The caller must close it. */
  RowSnapshot freezeRows();

  /** Like {@link #freezeRows}, for point lookups: the blocks that they read are cached. */
  RowSnapshot freezeRowsForLookups();

  /**
   * Like {@link #freezeRows}, at the moment when an entry is the last that this replica has
   * applied.
   *
   * @return a future that the caller cancels if it stops waiting, and whose continuations must not
   *     block; fails with WRONG_STATE if the replica has applied a later entry
   */
  CompletableFuture<RowSnapshot> freezeRowsAt(long index);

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
  CompletableFuture<O> propose(LogEntry entry, long term);

  /**
   * Queues this server's proposals until {@link #resumeProposals}.
   *
   * @return a future that completes when all in-flight proposals have an outcome; from then on, a
   *     leader's {@link #rows} do not change
   */
  CompletableFuture<@Nullable Void> pauseProposals();

  /** The term in which this server leads; negative while it does not. */
  long leaderTerm();

  /**
   * Transfers leadership to another member. Entries proposed meanwhile are rejected with BUSY.
   *
   * @return a future of whether the transfer succeeded; false if it timed out and this server
   *     remains the leader in the same term
   */
  CompletableFuture<Boolean> transferLeadership(HostPort member);

  void resumeProposals();

  /**
   * Completes when every change acknowledged before the call is in {@link #rows}, so that a
   * following read is linearizable (read-index, Raft dissertation, section 6.4). The leader of a
   * single-member group needs no round trip, because it has applied everything that it has
   * acknowledged.
   */
  default CompletableFuture<@Nullable Void> readBarrier() {
    return readBarrier(barrierMark());
  }

  /** Like a {@link #readBarrier()} requested at the mark. It is free if one has passed since. */
  CompletableFuture<@Nullable Void> readBarrier(long mark);

  /** Marks the present for {@link #readBarrier(long)}. */
  long barrierMark();

  /** Returns the number of read barriers that have not completed. */
  int pendingBarriers();

  /** Returns the number of this server's proposals that have no outcome yet. */
  int pendingProposals();

  /** Returns the leader's Raft name, if this server knows it. */
  Optional<HostPort> leader();

  /**
   * Returns the members' Raft addresses. Fails with {@link NotLeaderException} unless this server
   * is the leader, and with BUSY during a membership change.
   */
  CompletableFuture<Set<HostPort>> members();

  /**
   * Performs one step toward adding one member and removing another. The new member must be
   * running, and catches up fully before it votes, so a majority stays available. Idempotent: call
   * it again, on a later leader too, until the members are as desired. A leader that is to be
   * removed first transfers leadership, and the call must then be retried on the new leader.
   *
   * <p>Invariant: <b>each change adds or removes one member</b>, so that every majority of the new
   * members overlaps every majority of the old ones. During a change, JRaft confirms a read with
   * only the new members, which could otherwise miss the writes of a leader that the old ones have
   * elected.
   *
   * @param added the Raft address to add, or null
   * @param removed the Raft address to remove, or null
   * @param stepDown transfers leadership to a member that is already caught up
   * @return the current members; fails with {@link NotLeaderException}, with BUSY during another
   *     membership change, or with WRONG_STATE if the new member cannot catch up, which leaves the
   *     members unchanged
   */
  default CompletableFuture<Set<HostPort>> replaceMember(
      @Nullable HostPort added,
      @Nullable HostPort removed,
      Supplier<CompletableFuture<Boolean>> stepDown) {
    return members()
        .thenCompose(
            now -> {
              boolean isRemovingSelf = name().equals(removed) && now.contains(name());
              if (isRemovingSelf && now.size() > 1) {
                return stepDown
                    .get()
                    .thenCompose(
                        done -> CompletableFuture.failedFuture(new NotLeaderException(null)));
              }
              Set<HostPort> grown = new LinkedHashSet<>(now);
              if (added != null) {
                grown.add(added);
              }
              Set<HostPort> next = new LinkedHashSet<>(grown);
              if (removed != null && !isRemovingSelf) {
                next.remove(removed);
              }
              return changeIfDifferent(now, grown)
                  .thenCompose(done -> changeIfDifferent(grown, next));
            });
  }

  private CompletableFuture<Set<HostPort>> changeIfDifferent(
      Set<HostPort> now, Set<HostPort> next) {
    return next.equals(now)
        ? CompletableFuture.completedFuture(Collections.unmodifiableSet(now))
        : changeMembers(next).thenApply(done -> Collections.unmodifiableSet(next));
  }

  /**
   * Replaces the members, once the new ones have caught up. Fails like {@link #replaceMember},
   * which keeps a majority available and is therefore the method to call.
   */
  CompletableFuture<@Nullable Void> changeMembers(Set<HostPort> members);

  /**
   * Creates the directory of a new group from this replica's rows, which must no longer change. The
   * directory appears whole or not at all. The time does not grow with the number of rows.
   *
   * @param members the Raft addresses; all members must do this with the same rows
   */
  void derive(Path directory, List<HostPort> members, DerivedRows rows) throws IOException;

  /**
   * Starts the first election of a {@linkplain #derive derived} group now, instead of after the
   * election timeout. Does nothing once this replica has seen an election.
   */
  void campaign();

  /** Returns this replica's current Raft progress. */
  ReplicaRaftProgress position();

  /** Returns a state that every later start must find on the disk. */
  DurableState durableState();

  /** Describes the snapshots that are being copied from or to this replica. */
  SnapshotTraffic snapshotTraffic();

  /** Returns the approximate size of the log on disk. */
  long logBytes();

  /** Returns how long the unfinished write to the log has taken; zero if there is none. */
  Duration logWriteAge();

  /** Returns the index before which the log has been truncated. */
  long firstLogIndex();

  /** Returns the memory and disk usage of the rows. */
  ReplicaRowStore.SizeStats storeStats();

  /** Blocks until the current {@link #rows} are on disk, and no longer depend on the log. */
  void flushRows();

  /** Whether this replica is its group's only member, according to the end of its log. */
  boolean isLastCopy();

  /**
   * Verifies the files of the rows and of the Raft snapshot, without delaying writes.
   *
   * @param onRead gets the size of each verified file. It may pause, or throw to cancel
   * @throws io.curvefs.metaserver.store.DamagedDataException if one is damaged
   */
  void verifyFiles(LongConsumer onRead) throws IOException;

  /**
   * Triggers a Raft snapshot, which allows the log before it to be truncated.
   *
   * @return a future of false if none is due, or a member that is catching up still needs the log
   */
  CompletableFuture<Boolean> snapshot();

  @Override
  void close();
}
