package io.curvefs.metaserver.group;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.partition.ChangedInodes;
import io.curvefs.metaserver.raft.LeadershipListener;
import io.curvefs.metaserver.raft.RaftGroup;
import io.curvefs.metaserver.session.LeaseTable;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.metaserver.store.View;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.Timestamp;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.time.WallClock;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A data group as seen by this server. Thread-safe. */
public final class DataGroup {
  /** Others wait for what a transaction has locked; who relies on its inodes may not answer. */
  private static final int FREE_MILLIS_MAX = 300;

  private static final Outcome CONFLICT =
      Outcome.newBuilder().setKind(Outcome.Kind.CONFLICT).build();

  private final RaftGroup<Outcome> raft;
  private final LongAdder requests = new LongAdder();
  private volatile @Nullable Leadership leadership;

  /**
   * @param mayHaveLeases whether a session may have one, as far as this server knows
   */
  public DataGroup(RaftGroup<Outcome> raft, Predicate<SessionId> mayHaveLeases) {
    this.raft = raft;
    raft.listen(
        new LeadershipListener() {
          @Override
          public void started(long term) {
            leadership = new Leadership(raft.id(), term, raft.rows(), mayHaveLeases);
          }

          @Override
          public void stopped() {
            Leadership ended = leadership;
            leadership = null;
            if (ended != null) {
              ended.space().end(); // large, and background work remembers terms for long
              ForkJoinPool.commonPool().execute(ended.leases()::close); // answers all who wait
            }
          }
        });
  }

  /** A request has come that this server answers as the leader. */
  public void count() {
    requests.increment();
  }

  /** How many have been counted. */
  public long requests() {
    return requests.sum();
  }

  public GroupId id() {
    return raft.id();
  }

  public RaftGroup<Outcome> raft() {
    return raft;
  }

  public View rows() {
    return raft.rows();
  }

  /** Present while this server leads. */
  public @Nullable Leadership leadership() {
    return leadership;
  }

  /**
   * Completes as {@link RaftGroup#readBarrier}, if this server has led without a break since then:
   * what only the leader knows is then as good as the rows.
   */
  public CompletableFuture<@Nullable Void> barrier(Leadership since) {
    return raft.readBarrier()
        .thenCompose(
            passed ->
                leadership == since
                    ? CompletableFuture.completedFuture(null)
                    : CompletableFuture.failedFuture(new NotLeaderException(null)));
  }

  /**
   * Proposes what a transaction changes here, and with it the decision. Answers with CONFLICT when
   * that cannot be soon, or one of the effects is for a closed file that somebody has opened since
   * it was planned. Fails with a {@link RefusedException} when it was not put into the log.
   */
  public CompletableFuture<Outcome> decide(
      Leadership leader, Timestamp time, Mutation.Builder mutation) {
    LeaseTable.Change change =
        begin(leader, mutation.getFileSystem(), ChangedInodes.of(mutation.getEffectsList()), null);
    return soon(
            change,
            () ->
                leadership == leader
                    ? proposeFree(leader, time, mutation)
                    : RefusalReply.failed(
                        new RefusedException(Refusal.BUSY, "the group's leader has changed")))
        .whenComplete(
            (outcome, failure) ->
                change.endTransaction(
                    outcome != null && outcome.getKind() == Outcome.Kind.APPLIED));
  }

  /**
   * Proposes a part of a transaction unless somebody relies on its inodes for longer: it is to let
   * go of what it has locked, and to come back. Meanwhile they are asked to forget.
   */
  private static CompletableFuture<Outcome> soon(
      LeaseTable.Change change, Supplier<CompletableFuture<Outcome>> propose) {
    return change
        .free()
        .thenApply(free -> true)
        .completeOnTimeout(false, FREE_MILLIS_MAX, TimeUnit.MILLISECONDS)
        .thenCompose(free -> free ? propose.get() : CompletableFuture.completedFuture(CONFLICT));
  }

  /** What has come of a change, and what its session is to be told of the inodes. */
  public record Changed(Outcome outcome, LeaseTable.Told told) {}

  /**
   * Proposes effects that all live here, for a session that is told at once what has come of them.
   * Answers with CONFLICT when one is for a closed file that somebody has opened since it was
   * planned.
   *
   * @param lease of the session; 0: it has none
   * @param deadline after which it must not begin: the session may have been told otherwise
   */
  public CompletableFuture<Changed> propose(
      Leadership leader,
      Timestamp time,
      Mutation.Builder mutation,
      SessionId session,
      long lease,
      Deadline deadline) {
    return changing(
        begin(
            leader,
            mutation.getFileSystem(),
            ChangedInodes.withNew(mutation.getEffectsList()),
            session),
        lease,
        () ->
            deadline.hasPassed()
                ? CompletableFuture.completedFuture(CONFLICT)
                : proposeFree(leader, time, mutation));
  }

  private CompletableFuture<Outcome> proposeFree(
      Leadership leader, Timestamp time, Mutation.Builder mutation) {
    List<OpenTable.File> shut = new ArrayList<>();
    for (Effect.Builder effect : mutation.getEffectsBuilderList()) {
      if (!shutMoved(leader, mutation.getFileSystem(), effect, shut)) {
        shut.forEach(leader.opens()::unshut);
        return CompletableFuture.completedFuture(CONFLICT);
      }
      markOpen(leader, mutation.getFileSystem(), effect, shut);
    }
    return unshutAfter(
        leader,
        shut,
        put(leader, LogEntry.newBuilder().setTime(time).setMutation(mutation).build()));
  }

  /**
   * Changes inodes once nobody relies on what they were. What is known of those who have them open
   * counts from then on only.
   */
  private static CompletableFuture<Changed> changing(
      LeaseTable.Change change, long lease, Supplier<CompletableFuture<Outcome>> propose) {
    return change
        .free()
        .thenCompose(free -> propose.get())
        .whenComplete(
            (outcome, failure) -> {
              if (failure != null) {
                change.end();
              }
            })
        .thenApply(
            outcome ->
                new Changed(
                    outcome, change.end(outcome.getKind() == Outcome.Kind.APPLIED ? lease : 0)));
  }

  private static LeaseTable.Change begin(
      Leadership leader, int fileSystem, Collection<InodeId> inodes, @Nullable SessionId session) {
    LeaseTable.Change change = leader.leases().begin(fileSystem, inodes, session);
    if (!change.free().isDone()) {
      CompletableFuture.delayedExecutor(change.nanosMax(), TimeUnit.NANOSECONDS)
          .execute(leader.leases()::expire);
    }
    return change;
  }

  /**
   * Proposes to hold effects ready for a transaction. The answer carries an inode whose id was
   * chosen here, or where the same request arrived before.
   */
  public CompletableFuture<Outcome> propose(
      Leadership leader, Timestamp time, PrepareTransaction.Builder prepare) {
    LeaseTable.Change change =
        begin(leader, prepare.getFileSystem(), ChangedInodes.of(prepare.getEffectsList()), null);
    leader.prepared(prepare.getId(), change); // before it waits: the transaction may end meanwhile
    return soon(
            change,
            () ->
                leader.isPrepared(prepare.getId())
                    ? proposeFree(leader, time, prepare)
                    : CompletableFuture.completedFuture(CONFLICT))
        .whenComplete(
            (outcome, failure) -> {
              if (outcome == null || outcome.getKind() != Outcome.Kind.APPLIED) {
                leader.notPrepared(prepare.getId(), change);
              } else if (!leader.isPrepared(prepare.getId())) {
                // Its end was in the log before: its rows are locked until somebody resolves that.
                leader.prepared(
                    prepare.getId(),
                    leader
                        .leases()
                        .begin(
                            prepare.getFileSystem(), ChangedInodes.of(prepare.getEffectsList())));
              }
            });
  }

  private CompletableFuture<Outcome> proposeFree(
      Leadership leader, Timestamp time, PrepareTransaction.Builder prepare) {
    List<OpenTable.File> shut = new ArrayList<>();
    for (Effect.Builder effect : prepare.getEffectsBuilderList()) {
      markOpen(leader, prepare.getFileSystem(), effect, shut);
      if (effect.hasInsertInode()) {
        chooseId(leader, prepare.getFileSystem(), effect);
      }
    }
    return unshutAfter(
        leader,
        shut,
        raft.propose(
            LogEntry.newBuilder().setTime(time).setPrepare(prepare).build(), leader.term()));
  }

  /** Proposes an entry that needs nothing of what only the leader knows. */
  public CompletableFuture<Outcome> propose(Leadership leader, LogEntry entry) {
    Collection<InodeId> changed = ChangedInodes.of(entry);
    if (!changed.isEmpty()) {
      int fileSystem =
          entry.hasFreeCut()
              ? entry.getFreeCut().getFileSystem()
              : entry.getMutation().getFileSystem();
      return changing(begin(leader, fileSystem, changed, null), 0, () -> put(leader, entry))
          .thenApply(Changed::outcome);
    }
    return entry.hasFinish()
        ? put(leader, entry)
            .thenApply(
                outcome -> {
                  leader.finished(entry.getFinish().getId(), entry.getFinish().getCommit());
                  return outcome;
                })
        : put(leader, entry);
  }

  /** As {@link #propose(Leadership, LogEntry)}, with the time of this server. */
  public CompletableFuture<Outcome> proposeNow(Leadership leader, LogEntry.Builder entry) {
    return propose(leader, entry.setTime(WallClock.SYSTEM.now()).build());
  }

  private CompletableFuture<Outcome> put(Leadership leader, LogEntry entry) {
    SpaceFaults faults = SpaceFaults.of(entry);
    if (faults != null) {
      faults.planned.reached();
    }
    CompletableFuture<Outcome> outcome = raft.propose(entry, leader.term());
    if (faults != null) {
      outcome = outcome.whenComplete((done, failure) -> faults.applied.reached());
    }
    return new SpaceChanges(leader.space(), rows()).follow(entry, outcome);
  }

  /** Fills in whether some session may hold the inode of a vanishing link open. */
  private static void markOpen(
      Leadership leader, int fileSystem, Effect.Builder effect, List<OpenTable.File> shut) {
    if (!effect.hasChangeLinks() || effect.getChangeLinks().getDelta() >= 0) {
      return;
    }
    ChangeLinks.Builder change = effect.getChangeLinksBuilder();
    OpenTable.File file = new OpenTable.File(fileSystem, new InodeId(change.getInode()));
    boolean isShut = leader.opens().shut(file);
    change.setMayBeOpen(!isShut);
    if (isShut) {
      shut.add(file);
    }
  }

  /**
   * Shuts a file whose blocks are moved.
   *
   * @return false when it may be open
   */
  private static boolean shutMoved(
      Leadership leader, int fileSystem, Effect.Builder effect, List<OpenTable.File> shut) {
    if (!effect.getCommitBlocks().getMoved()) {
      return true;
    }
    OpenTable.File file =
        new OpenTable.File(fileSystem, new InodeId(effect.getCommitBlocks().getInode()));
    return leader.opens().shut(file) && shut.add(file);
  }

  private static void chooseId(Leadership leader, int fileSystem, Effect.Builder effect) {
    Inode.Builder inode = effect.getInsertInodeBuilder().getInodeBuilder();
    int partition = (int) (inode.getId() >>> InodeId.PARTITION_SHIFT);
    inode.setId(leader.inodes().allocate(fileSystem, partition).value());
  }

  private static CompletableFuture<Outcome> unshutAfter(
      Leadership leader, List<OpenTable.File> shut, CompletableFuture<Outcome> outcome) {
    if (shut.isEmpty()) {
      return outcome;
    }
    return outcome.whenComplete((done, failure) -> shut.forEach(leader.opens()::unshut));
  }
}
