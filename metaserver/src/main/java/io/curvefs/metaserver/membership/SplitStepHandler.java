package io.curvefs.metaserver.membership;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.proto.DeriveGroups;
import io.curvefs.proto.ForgetTransactions;
import io.curvefs.proto.GroupSplit;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.SealGroup;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries out the coordinator's steps of a split on this server; see docs/internals/splits.md. Each
 * step is idempotent. Thread-safe.
 *
 * @param disk the executor that creates the children, which takes a few disk flushes
 */
public record SplitStepHandler(HostedGroups groups, TransactionFinisher finisher, Executor disk) {
  private static final Logger log = LoggerFactory.getLogger(SplitStepHandler.class);

  /** The longest that one attempt to seal a group keeps new transactions out of it. */
  private static final Duration DRAIN_MAX = Duration.ofMillis(500);

  /** The longest that a follower waits for the seal to be applied. */
  private static final Duration APPLY_MAX = Duration.ofSeconds(2);

  private static final Duration POLL_PAUSE = Duration.ofMillis(5);

  public static boolean isStep(ReconfigureGroupRequest request) {
    return request.hasSeal() || request.hasDerive() || request.hasCampaign();
  }

  public CompletableFuture<ReconfigureGroupReply> handle(ReconfigureGroupRequest request) {
    MetadataRaftGroup group = groups.find(new RaftGroupId(request.getGroup()));
    if (group == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    CompletableFuture<?> step;
    if (request.hasSeal()) {
      step = seal(group, request.getSeal());
    } else if (request.hasDerive()) {
      step = derive(group, request.getDerive());
    } else {
      step = CompletableFuture.runAsync(group.raft()::campaign, disk);
    }
    return step.thenApply(done -> ReconfigureGroupReply.getDefaultInstance());
  }

  private CompletableFuture<?> seal(MetadataRaftGroup group, GroupSplit split) {
    if (DataGroupStateMachine.isSealed(group.rows())) {
      return CompletableFuture.completedFuture(true);
    }
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    LogEntry.Builder seal = LogEntry.newBuilder().setSeal(SealGroup.newBuilder().setSplit(split));
    leadership.beginDrain();
    return await(
            () -> {
              finisher.forget(group, leadership);
              return leadership.prepared().isEmpty()
                  && !DataGroupStateMachine.hasTransactions(group.rows());
            },
            Deadline.in(groups.scheduler(), DRAIN_MAX))
        .thenCompose(drained -> group.proposeNow(leadership, seal))
        .whenComplete((outcome, failure) -> leadership.endDrain())
        .thenCompose(
            outcome -> {
              if (outcome.getKind() != Outcome.Kind.APPLIED) {
                return RpcErrors.failedWith(
                    ErrorCode.WRONG_STATE,
                    "group " + group.id() + " is waiting for a transaction with another group");
              }
              // A further entry tells the followers of the commit before the next heartbeat would.
              LogEntry.Builder noOp =
                  LogEntry.newBuilder().setForget(ForgetTransactions.getDefaultInstance());
              var unused = group.proposeNow(leadership, noOp);
              return CompletableFuture.completedFuture(true);
            });
  }

  private CompletableFuture<?> derive(MetadataRaftGroup parent, DeriveGroups derive) {
    return await(
            () -> DataGroupStateMachine.isSealed(parent.rows()),
            Deadline.in(groups.scheduler(), APPLY_MAX))
        .thenComposeAsync(
            waited -> {
              String problem = "its replica is behind or damaged";
              try {
                if (groups.derive(
                    parent.id(), derive.getMembersList().stream().map(RaftNames::of).toList())) {
                  return CompletableFuture.completedFuture(true);
                }
              } catch (IOException e) {
                log.warn("cannot split group {} on this server", parent.id(), e);
                problem = String.valueOf(e.getMessage());
              }
              return RpcErrors.failedWith(ErrorCode.WRONG_STATE, problem);
            },
            disk);
  }

  /** Completes when a condition is true, or at the deadline. */
  private CompletableFuture<Boolean> await(BooleanSupplier condition, Deadline deadline) {
    return condition.getAsBoolean() || deadline.hasPassed()
        ? CompletableFuture.completedFuture(true)
        : groups
            .scheduler()
            .completeOnTimeout(new CompletableFuture<Boolean>(), true, POLL_PAUSE)
            .thenCompose(paused -> await(condition, deadline));
  }
}
