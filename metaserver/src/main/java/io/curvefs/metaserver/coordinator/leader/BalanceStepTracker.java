package io.curvefs.metaserver.coordinator.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.balance.RebalanceStep.AddReplica;
import io.curvefs.metaserver.balance.RebalanceStep.AssignLeader;
import io.curvefs.metaserver.balance.RebalanceStep.CreateGroup;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the running and finished balancing steps of one coordinator term. A step counts as in
 * flight until the servers' reports reflect it; otherwise the next plan would be based on outdated
 * state. Thread-safe.
 */
public final class BalanceStepTracker {
  private static final int HISTORY_MAX = 100;

  /** Maximum time for the servers' reports to reflect a finished step. */
  private static final Duration REPORT_DELAY_MAX = Duration.ofSeconds(5);

  /** A group whose step failed is skipped for this long, unless a command requests balancing. */
  static final Duration FAILURE_BACKOFF = Duration.ofMinutes(5);

  /**
   * The first retry delay for a group with a replica on a leaving or lost server. It doubles with
   * each failure, because a failed leader transfer stalls the group's writes for a moment.
   */
  private static final Duration URGENT_RETRY_MIN = Duration.ofSeconds(5);

  private static final Duration URGENT_RETRY_MAX = Duration.ofSeconds(20);

  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final Map<RaftGroupId, StartedStep> started = new LinkedHashMap<>();

  /** The groups whose last step failed less than {@link #FAILURE_BACKOFF} ago. */
  @GuardedBy("this")
  private final Map<RaftGroupId, StepFailure> failures = new HashMap<>();

  @GuardedBy("this")
  private final Deque<BalanceStep> history = new ArrayDeque<>();

  @GuardedBy("this")
  private final List<BalanceStep> failed = new ArrayList<>();

  @GuardedBy("this")
  private boolean running;

  private volatile boolean hasSplitsAhead;

  /** A failed step, and how long its retry is delayed if the group is urgent. */
  private record StepFailure(long at, BalanceStep step, Duration urgentRetry) {}

  /** A started step and the time at which it ended. */
  private static final class StartedStep {
    final RebalanceStep step;
    final long at;
    final BalanceStep.Builder description;
    final CompletableFuture<?> outcome;
    @Nullable Long endedAt;

    StartedStep(
        RebalanceStep step,
        long at,
        BalanceStep.Builder description,
        CompletableFuture<?> outcome) {
      this.step = step;
      this.at = at;
      this.description = description;
      this.outcome = outcome;
    }
  }

  BalanceStepTracker(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  public static BalanceStep.Builder describe(RebalanceStep step) {
    BalanceStep.Builder description =
        BalanceStep.newBuilder().setGroup(step.group().value()).setReason(step.reason());
    if (step instanceof MoveLeader move) {
      description
          .setKind(BalanceStep.Kind.LEADER)
          .setFrom(move.from().value())
          .setTo(move.to().value());
    } else if (step instanceof MoveReplica move) {
      description
          .setKind(BalanceStep.Kind.MOVE)
          .setFrom(move.from().value())
          .setTo(move.to().value());
    } else if (step instanceof AddReplica add) {
      description.setKind(BalanceStep.Kind.ADD).setTo(add.to().value());
    } else if (step instanceof RemoveReplica remove) {
      description.setKind(BalanceStep.Kind.REMOVE).setFrom(remove.from().value());
    } else if (step instanceof AssignLeader assign) {
      description.setKind(BalanceStep.Kind.LEADER).setTo(assign.to().value());
    } else if (step instanceof SplitGroup split) {
      description
          .setKind(BalanceStep.Kind.SPLIT)
          .addChildren(split.first().value())
          .addChildren(split.second().value());
    } else if (step instanceof CreateGroup create) {
      description.setKind(BalanceStep.Kind.CREATE);
      create.members().forEach(member -> description.addServers(member.value()));
    }
    return description;
  }

  /**
   * Records the start of a step.
   *
   * @param outcome completes when the step has ended
   */
  public void begin(RebalanceStep step, Timestamp time, CompletableFuture<?> outcome) {
    StartedStep now =
        new StartedStep(step, nanoTime.getAsLong(), describe(step).setBegun(time), outcome);
    synchronized (this) {
      started.put(step.group(), now);
    }
    outcome.whenComplete((done, failure) -> end(now, failure));
  }

  private synchronized void end(StartedStep step, @Nullable Throwable failure) {
    long now = nanoTime.getAsLong();
    step.endedAt = now;
    step.description.setMillis(Duration.ofNanos(now - step.at).toMillis());
    if (failure != null) {
      step.description.setProblem(JobStepRunner.describeFailure(failure));
      if (running) {
        failed.add(step.description.build());
      }
      StepFailure last = failures.get(step.step.group());
      Duration retry =
          last == null
              ? URGENT_RETRY_MIN
              : Collections.min(List.of(last.urgentRetry().multipliedBy(2), URGENT_RETRY_MAX));
      failures.put(step.step.group(), new StepFailure(now, step.description.build(), retry));
      started.remove(step.step.group(), step);
    } else {
      failures.remove(step.step.group());
    }
    // the history of replica moves is in the coordinator's rows
    if (step.step instanceof MoveLeader
        || step.step instanceof SplitGroup
        || step.step instanceof CreateGroup) {
      history.add(step.description.build());
    }
    if (history.size() > HISTORY_MAX) {
      history.remove();
    }
  }

  /** Stops tracking finished steps that the cluster state reflects. */
  public synchronized void retireReportedSteps(ClusterPlacementState picture) {
    long now = nanoTime.getAsLong();
    Map<RaftGroupId, GroupView> groups = picture.groupsById();
    started
        .values()
        .removeIf(
            step ->
                step.endedAt != null
                    && (isReflected(step.step, groups)
                        || now - step.endedAt > REPORT_DELAY_MAX.toNanos()));
    failures.values().removeIf(failure -> now - failure.at() > FAILURE_BACKOFF.toNanos());
  }

  private static boolean isReflected(RebalanceStep step, Map<RaftGroupId, GroupView> groups) {
    if (step instanceof MoveLeader move) {
      return move.to().equals(leader(groups.get(move.group())));
    } else if (step instanceof SplitGroup split) {
      return leader(groups.get(split.first())) != null
          && leader(groups.get(split.second())) != null;
    }
    return !(step instanceof CreateGroup) || leader(groups.get(step.group())) != null;
  }

  private static @Nullable ServerId leader(@Nullable GroupView group) {
    return group == null ? null : group.leader();
  }

  /**
   * The groups whose last step failed and must not be retried yet.
   *
   * @param urgent groups that are retried within seconds, not after {@link #FAILURE_BACKOFF}
   */
  public synchronized Set<RaftGroupId> groupsInBackoff(Set<RaftGroupId> urgent) {
    long now = nanoTime.getAsLong();
    Set<RaftGroupId> inBackoff = new HashSet<>();
    failures.forEach(
        (group, failure) -> {
          if (!urgent.contains(group) || now - failure.at() < failure.urgentRetry().toNanos()) {
            inBackoff.add(group);
          }
        });
    return inBackoff;
  }

  /** The last step of a group if it failed recently, otherwise null. */
  public synchronized @Nullable BalanceStep lastFailure(RaftGroupId group) {
    StepFailure failure = failures.get(group);
    return failure == null ? null : failure.step();
  }

  public synchronized List<RebalanceStep> inFlight() {
    return started.values().stream().map(step -> step.step).toList();
  }

  public synchronized List<BalanceStep> describeRunning() {
    return started.values().stream()
        .filter(step -> step.endedAt == null)
        .map(step -> step.description.build())
        .toList();
  }

  /**
   * Returns the outcome of a leader transfer of the group to this server, or null if none is in
   * flight.
   */
  public synchronized @Nullable CompletableFuture<?> pendingTransfer(
      RaftGroupId group, ServerId to) {
    StartedStep same = started.get(group);
    return same != null && same.step instanceof MoveLeader move && move.to().equals(to)
        ? same.outcome
        : null;
  }

  /**
   * Forgets a finished transfer to this server, so that a repeated request asks the group again.
   * The server may have lost the leadership before any heartbeat has reported it.
   */
  public synchronized void forgetFinishedTransfer(RaftGroupId group, ServerId to) {
    CompletableFuture<?> outcome = pendingTransfer(group, to);
    if (outcome != null && outcome.isDone()) {
      started.remove(group);
    }
  }

  public synchronized boolean isChanging(RaftGroupId group) {
    return started.containsKey(group);
  }

  /** Lets the groups whose last step failed be tried again at once. */
  public synchronized void forgetFailures() {
    failures.clear();
  }

  public synchronized void startRun() {
    running = true;
    failed.clear();
  }

  /** Records a step that a run gives up on, whether or not it has started. */
  public synchronized void abandon(RebalanceStep step, String problem) {
    BalanceStep description = describe(step).setProblem(problem).build();
    failed.add(description);
    failures.put(
        step.group(), new StepFailure(nanoTime.getAsLong(), description, URGENT_RETRY_MIN));
  }

  public synchronized void endRun() {
    running = false;
    hasSplitsAhead = false;
  }

  /** Whether the current run has splits that are not finished. */
  public boolean hasSplitsAhead() {
    return hasSplitsAhead;
  }

  public void setSplitsAhead(boolean ahead) {
    hasSplitsAhead = ahead;
  }

  public synchronized boolean isRunning() {
    return running;
  }

  public synchronized List<BalanceStep> history() {
    return List.copyOf(history);
  }

  /** Returns the failed steps of the current or last run. */
  public synchronized List<BalanceStep> failed() {
    return List.copyOf(failed);
  }
}
