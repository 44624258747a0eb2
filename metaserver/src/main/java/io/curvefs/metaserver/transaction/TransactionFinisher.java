package io.curvefs.metaserver.transaction;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Decision;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.ForgetTransactions;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateReply.TransactionStatus;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Completes decided transactions: notifies the participants, then deletes the decision record. Also
 * performs a new leader's recovery of stored decisions and of prepared transactions whose driver is
 * gone. Thread-safe.
 */
public final class TransactionFinisher {
  private static final Logger log = LoggerFactory.getLogger(TransactionFinisher.class);
  private static final Duration FINISH_MAX = Duration.ofSeconds(20);
  private static final Duration RUNNING_PAUSE = Duration.ofMillis(5);
  private static final int ROWS_PER_ROUND = 1000;

  private final Scheduler scheduler;
  private final GroupLeaderClient groups;

  /** Transactions that are currently being finished. */
  private final Set<TransactionId> finishing = ConcurrentHashMap.newKeySet();

  /** Those of {@link #finishing} that only wait for {@link #forget}, by home group. */
  private final Map<RaftGroupId, BlockingQueue<TransactionId>> finished = new ConcurrentHashMap<>();

  /** Prepared transactions with a status query to their home group in flight. */
  private final Set<TransactionId> querying = ConcurrentHashMap.newKeySet();

  /**
   * Prepared transactions seen in the previous round, by group. They are old enough to be queried
   * in the next round.
   */
  private final Map<RaftGroupId, Set<TransactionId>> seenPrepared = new ConcurrentHashMap<>();

  public TransactionFinisher(Scheduler scheduler, GroupLeaderClient groups) {
    this.scheduler = scheduler;
    this.groups = groups;
  }

  /**
   * Notifies all participants asynchronously. {@link #resume} retries those that are unreachable.
   */
  void finish(MetadataRaftGroup home, FinishTransaction finish, List<RaftGroupId> participants) {
    if (!finishing.add(finish.getId())) {
      return;
    }
    ParticipateRequest request = ParticipateRequest.newBuilder().setFinish(finish).build();
    Deadline deadline = Deadline.in(scheduler, FINISH_MAX);
    CompletableFuture.allOf(
            participants.stream()
                .map(participant -> groups.send(participant, request, deadline))
                .toArray(CompletableFuture[]::new))
        .whenComplete(
            (done, failure) -> {
              if (failure == null && finish.getCommit()) {
                finishedIn(home).add(finish.getId());
              } else {
                finishing.remove(finish.getId());
              }
              if (failure != null) {
                log.debug("transaction {} is not finished yet", finish.getId(), failure);
              }
            });
  }

  /**
   * Asynchronously notifies all participants of a transaction whose decision may not have reached
   * the log. The outcome is queried from the home group's next leader. {@link #resume} retries
   * participants that are unreachable.
   */
  void finishInDoubt(TransactionId id, List<RaftGroupId> participants) {
    if (!participants.isEmpty()) {
      finishInDoubt(id, participants, Deadline.in(scheduler, FINISH_MAX));
    }
  }

  private void finishInDoubt(TransactionId id, List<RaftGroupId> participants, Deadline deadline) {
    status(id, deadline)
        .thenAccept(
            status -> {
              if (status == TransactionStatus.RUNNING && !deadline.hasPassed()) {
                scheduler
                    .after(RUNNING_PAUSE)
                    .execute(() -> finishInDoubt(id, participants, deadline));
              } else if (isDecided(status)) {
                ParticipateRequest finish =
                    ParticipateRequest.newBuilder().setFinish(finish(id, status)).build();
                participants.forEach(group -> groups.send(group, finish, deadline));
              }
            });
  }

  /** Queries a transaction's status from its home group. */
  private CompletableFuture<TransactionStatus> status(TransactionId id, Deadline deadline) {
    return groups
        .send(
            new RaftGroupId(id.getHomeGroup()),
            ParticipateRequest.newBuilder().setStatus(id).build(),
            deadline)
        .thenApply(ParticipateReply::getStatus);
  }

  private static boolean isDecided(TransactionStatus status) {
    return status == TransactionStatus.COMMITTED || status == TransactionStatus.ABORTED;
  }

  private static FinishTransaction finish(TransactionId id, TransactionStatus status) {
    return FinishTransaction.newBuilder()
        .setId(id)
        .setCommit(status == TransactionStatus.COMMITTED)
        .build();
  }

  private BlockingQueue<TransactionId> finishedIn(MetadataRaftGroup home) {
    return finished.computeIfAbsent(home.id(), group -> new LinkedBlockingQueue<>());
  }

  /**
   * Deletes the decisions that all participants have applied, many in one entry. Called frequently
   * on each group's leader. {@link #resume} finds the decisions of an entry that fails.
   */
  public void forget(MetadataRaftGroup group, LeaderState leadership) {
    BlockingQueue<TransactionId> queue = finishedIn(group);
    for (int left = queue.size(); left > 0; left -= ROWS_PER_ROUND) {
      List<TransactionId> ids = new ArrayList<>();
      queue.drainTo(ids, ROWS_PER_ROUND);
      ForgetTransactions.Builder forget = ForgetTransactions.newBuilder().addAllIds(ids);
      group
          .propose(leadership, LogEntry.newBuilder().setForget(forget).build())
          .whenComplete((outcome, failure) -> ids.forEach(finishing::remove));
    }
  }

  /**
   * Resumes transactions that are decided but not finished. Called periodically on each group's
   * leader.
   */
  public void resume(MetadataRaftGroup group) {
    for (Row row : group.rows().scan(RowKeys.decisions(), null, ROWS_PER_ROUND)) {
      Decision decision = row.parse(Decision.parser());
      finish(
          group,
          FinishTransaction.newBuilder().setId(decision.getId()).setCommit(true).build(),
          decision.getParticipantsList().stream().map(RaftGroupId::new).toList());
    }
  }

  /**
   * Resolves prepared transactions whose driver is gone. Called frequently on each group's leader;
   * the second call that finds a transaction prepared queries its home group.
   */
  public void resolve(MetadataRaftGroup group, LeaderState leadership) {
    Set<TransactionId> now = leadership.prepared();
    Set<TransactionId> before = seenPrepared.put(group.id(), now);
    if (before != null) {
      now.stream()
          .filter(id -> before.contains(id) && querying.add(id))
          .forEach(id -> resolve(group, leadership, id));
    }
  }

  /** Commits or aborts a prepared transaction according to its home group's decision. */
  private void resolve(MetadataRaftGroup group, LeaderState leadership, TransactionId id) {
    status(id, Deadline.in(scheduler, FINISH_MAX))
        .thenAccept(
            status -> {
              if (isDecided(status)) {
                log.info("group {}: transaction {} was left prepared; {}", group.id(), id, status);
                group.propose(
                    leadership, LogEntry.newBuilder().setFinish(finish(id, status)).build());
              }
            })
        .whenComplete(
            (done, failure) -> {
              querying.remove(id);
              if (failure != null && !(RpcErrors.unwrap(failure) instanceof ErrorCodeException)) {
                log.warn("group {}: cannot resolve transaction {}", group.id(), id, failure);
              }
            });
  }
}
