package io.curvefs.metaserver.transaction;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.MetadataRaftGroup.ChangeResult;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.operation.CannotPlanYetException;
import io.curvefs.metaserver.operation.MutationPlan;
import io.curvefs.metaserver.operation.MutationPlanner;
import io.curvefs.metaserver.state.ChangedInodes;
import io.curvefs.proto.Decision;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.HoldRenameLock;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.RequestId;
import io.curvefs.proto.TransactionId;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a two-phase commit for a change whose rows are in several Raft groups. The group that
 * received the request is the transaction's home group. First, every other group prepares with one
 * log entry that validates, locks and records its part. Then one entry in the home group changes
 * the home group's rows and serves as the commit decision. Finally, the other groups finish. A
 * group that finds a prepared transaction queries the home group for the outcome; if the home group
 * has neither a decision nor a running driver, the transaction can never commit. Thread-safe.
 */
public record TransactionDriver(
    PartitionPlacement placement,
    GroupLeaderClient groups,
    TransactionFinisher finisher,
    Scheduler scheduler) {
  private static final Logger log = LoggerFactory.getLogger(TransactionDriver.class);
  private static final ExponentialBackoff BACKOFF_MILLIS = new ExponentialBackoff(2, 256);
  private static final Effect LOCK =
      Effect.newBuilder().setHoldRenameLock(HoldRenameLock.getDefaultInstance()).build();

  /**
   * Executes a request, retrying on conflicts. Each attempt blocks one of the threads; the waits
   * between attempts block none.
   *
   * @return the outcome of the decision entry. Fails with the operation's errno, with BUSY if the
   *     deadline expires first, or with {@link NotLeaderException} if the home group's leader has
   *     changed; the outcome is then unknown
   */
  public CompletableFuture<ChangeResult> run(
      MetadataRaftGroup home,
      LeaderState leadership,
      MutateRequest request,
      RequestId requestId,
      Deadline deadline,
      Executor threads) {
    return attempt(
        0,
        () -> new TransactionAttempt(home, leadership, request, requestId, deadline),
        deadline,
        threads);
  }

  private CompletableFuture<ChangeResult> attempt(
      int number, Supplier<TransactionAttempt> attempts, Deadline deadline, Executor threads) {
    Deadline latestStart = deadline.latestStart();
    return CompletableFuture.completedFuture(attempts)
        .thenComposeAsync(
            source -> {
              if (number == 0 && latestStart.hasPassed()) {
                return RpcErrors.failed(RpcErrors.overloaded());
              }
              if (deadline.hasPassed()) { // the client has already retried
                return RpcErrors.failedWith(
                    ErrorCode.BUSY,
                    "concurrent changes to the same directory entries are in progress");
              }
              TransactionAttempt transaction = source.get();
              try {
                return transaction
                    .run()
                    .map(CompletableFuture::completedFuture)
                    .orElseGet(
                        () ->
                            backOff(number, transaction.stalledRecalls, deadline)
                                .thenCompose(
                                    passed -> attempt(number + 1, source, deadline, threads)));
              } catch (ErrorCodeException | NotLeaderException e) {
                return CompletableFuture.failedFuture(e);
              }
            },
            threads);
  }

  private CompletableFuture<Boolean> backOff(
      int attempt, CompletableFuture<?> recalls, Deadline deadline) {
    long millis = 1L + scheduler.random().nextInt((int) BACKOFF_MILLIS.delay(attempt));
    return scheduler
        .completeOnTimeout(recalls.thenApply(recalled -> true), true, deadline.left())
        .thenCompose(
            ready ->
                scheduler.completeOnTimeout(
                    new CompletableFuture<>(), true, Duration.ofMillis(millis)));
  }

  /** One attempt, which runs as a separate transaction. */
  private final class TransactionAttempt {
    private final MetadataRaftGroup home;
    private final LeaderState leadership;
    private final MutateRequest request;
    private final RequestId requestId;
    private final Deadline deadline;
    private final int fileSystem;
    private final TransactionId id;
    private final Set<RaftGroupId> prepared = new LinkedHashSet<>();
    private int parts;
    private boolean renameLock;

    /** The recalls in the home group that must end before another attempt can succeed. */
    private CompletableFuture<?> stalledRecalls = CompletableFuture.completedFuture(null);

    TransactionAttempt(
        MetadataRaftGroup home,
        LeaderState leadership,
        MutateRequest request,
        RequestId requestId,
        Deadline deadline) {
      this.home = home;
      this.leadership = leadership;
      this.request = request;
      this.requestId = requestId;
      this.deadline = deadline;
      this.fileSystem = request.getTarget().getFileSystem();
      this.id = leadership.beginTransaction();
    }

    /** Returns empty after a conflict; the caller then retries. */
    Optional<ChangeResult> run() throws ErrorCodeException, NotLeaderException {
      boolean inDoubt = false;
      boolean committed = false;
      try {
        if (leadership.isDraining()) {
          return Optional.empty();
        }
        MutationPlan plan = plan();
        if (plan.needsRenameLock()) {
          RaftGroupId ofRoot = placement.groupOf(fileSystem, InodeId.ROOT.partition());
          if (prepare(ofRoot, List.of(LOCK)).getKind() != Outcome.Kind.APPLIED) {
            return Optional.empty();
          }
          renameLock = true;
          plan = plan();
        }
        Map<RaftGroupId, List<Effect>> byGroup = byGroup(plan);
        List<Effect> ours = byGroup.remove(home.id());
        stalledRecalls =
            home.awaitStalledRecalls(
                leadership,
                fileSystem,
                ours == null ? List.of() : ours,
                new SessionId(requestId.getSession()));
        if (!stalledRecalls.isDone()) {
          return Optional.empty();
        }
        for (Map.Entry<RaftGroupId, List<Effect>> theirs : byGroup.entrySet()) {
          Outcome ready = prepare(theirs.getKey(), theirs.getValue());
          if (ready.getKind() != Outcome.Kind.APPLIED) {
            return Optional.empty();
          }
          if (ready.hasInode()) { // the participant has chosen the inode id
            plan = plan.withAllocatedInode(placeholder(theirs.getValue()), ready.getInode());
            ours = byGroup(plan).get(home.id());
          }
        }
        inDoubt = true;
        ChangeResult result =
            GroupResponseWaiter.awaitLocal(
                scheduler, decide(plan, ours == null ? List.of() : ours));
        inDoubt = false;
        committed = result.outcome().getKind() == Outcome.Kind.APPLIED;
        return switch (result.outcome().getKind()) {
          case CONFLICT, LOCKED -> Optional.empty();
          default -> Optional.of(result);
        };
      } catch (CannotPlanYetException e) {
        return Optional.empty();
      } catch (ErrorCodeException e) {
        inDoubt = false; // rejected before it reached the log
        if (home.leadership() != leadership) {
          throw new NotLeaderException(null); // the new leader can execute it
        }
        throw e;
      } finally {
        if (inDoubt) {
          finisher.finishInDoubt(id, List.copyOf(prepared));
        } else {
          leadership.decided(id);
          finish(committed);
        }
      }
    }

    private MutationPlan plan() throws ErrorCodeException, CannotPlanYetException {
      return MutationPlanner.plan(
          request,
          new CrossGroupPlanningContext(
              home, leadership, placement, request, groups, deadline, renameLock));
    }

    private Map<RaftGroupId, List<Effect>> byGroup(MutationPlan plan) throws ErrorCodeException {
      Map<RaftGroupId, List<Effect>> byGroup = new LinkedHashMap<>();
      for (MutationPlan.PartitionEffect step : plan.steps()) {
        byGroup
            .computeIfAbsent(
                placement.groupOf(fileSystem, step.partition()), g -> new ArrayList<>())
            .add(step.effect());
      }
      return byGroup;
    }

    private Outcome prepare(RaftGroupId group, List<Effect> effects) throws ErrorCodeException {
      PrepareTransaction prepare =
          PrepareTransaction.newBuilder()
              .setId(id)
              .setFileSystem(fileSystem)
              .addAllEffects(effects)
              .setPart(parts++)
              .build();
      prepared.add(group); // before sending: the group may prepare even if no response arrives
      ParticipateRequest prepareRequest =
          ParticipateRequest.newBuilder()
              .setTime(request.getTime())
              .setSession(requestId.getSession())
              .setRemovedNamesMillis(request.getRemovedNamesMillis())
              .setIsInScope(
                  group.value() == request.getScope().getLinkedGroup()
                      && ChangedInodes.areInScope(request, effects))
              .setPrepare(prepare)
              .build();
      return GroupResponseWaiter.awaitRemote(
              scheduler, groups.send(group, prepareRequest, deadline))
          .getOutcome();
    }

    private static long placeholder(List<Effect> effects) {
      return effects.stream()
          .filter(Effect::hasInsertInode)
          .mapToLong(effect -> effect.getInsertInode().getInode().getId())
          .findFirst()
          .orElseThrow();
    }

    private CompletableFuture<ChangeResult> decide(MutationPlan plan, List<Effect> ours) {
      Mutation.Builder mutation = TransactionDriver.mutation(plan, request, requestId, ours);
      mutation.setVersionEpoch(leadership.versionEpoch(request.getTarget().getFileSystem()));
      if (!prepared.isEmpty()) {
        Decision.Builder decision = Decision.newBuilder().setId(id);
        prepared.forEach(group -> decision.addParticipants(group.value()));
        mutation.setDecision(decision);
      }
      SessionId session = new SessionId(requestId.getSession());
      leadership.removedNames().add(session, fileSystem, ours, request.getRemovedNamesMillis());
      SessionId sender = updatesOwnCache(ours) ? session : null;
      return home.decide(
          leadership, request.getTime(), mutation, sender, request.getLease(), deadline);
    }

    /**
     * Whether the sender can update its cache of the home group from the response, and so needs no
     * recall there. That holds if the request adds or removes a single name.
     */
    private boolean updatesOwnCache(List<Effect> ours) {
      return (request.hasCreate()
              || request.hasLink()
              || request.hasUnlink()
              || request.hasRemoveDir())
          && ChangedInodes.areInScope(request, ours);
    }

    private void finish(boolean commit) {
      if (prepared.isEmpty()) {
        return;
      }
      FinishTransaction finish = FinishTransaction.newBuilder().setId(id).setCommit(commit).build();
      finisher.finish(home, finish, List.copyOf(prepared));
      log.debug("transaction {} {}", id, commit ? "committed" : "aborted");
    }
  }

  /** Builds the home group's log entry for a plan: its effects and the contents of the reply. */
  public static Mutation.Builder mutation(
      MutationPlan plan, MutateRequest request, RequestId requestId, List<Effect> effects) {
    Mutation.Builder mutation =
        Mutation.newBuilder()
            .setFileSystem(request.getTarget().getFileSystem())
            .setRequest(requestId)
            .addAllEffects(effects);
    if (plan.replyInode() != null) {
      mutation.setReplyInode(plan.replyInode().value());
    }
    if (plan.replyValue() != null) {
      mutation.setReplyValue(plan.replyValue());
    }
    if (plan.replyParent() != null) {
      mutation.setReplyParent(plan.replyParent().value());
    }
    return mutation;
  }
}
