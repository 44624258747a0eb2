package io.curvefs.metaserver.coordinator;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.GroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPicture;
import io.curvefs.metaserver.balance.Step;
import io.curvefs.metaserver.balance.Step.AddReplica;
import io.curvefs.metaserver.balance.Step.MoveLeader;
import io.curvefs.metaserver.balance.Step.MoveReplica;
import io.curvefs.metaserver.balance.Step.RemoveReplica;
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
final class BalanceCourse {
  private static final int HISTORY_MAX = 100;

  /** Maximum time for the servers' reports to reflect a finished step. */
  private static final Duration SHOWN_MAX = Duration.ofSeconds(5);

  /** A group whose step failed is skipped for this long, unless a command requests balancing. */
  static final Duration REST = Duration.ofMinutes(5);

  /**
   * The first retry delay for a group with a replica on a leaving or lost server. It doubles with
   * each failure, because a failed leader transfer stalls the group's writes for a moment.
   */
  private static final Duration URGENT_RETRY_MIN = Duration.ofSeconds(5);

  private static final Duration URGENT_RETRY_MAX = Duration.ofSeconds(20);

  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final Map<GroupId, Begun> begun = new LinkedHashMap<>();

  /** The groups whose last step failed less than {@link #REST} ago. */
  @GuardedBy("this")
  private final Map<GroupId, Failure> failures = new HashMap<>();

  @GuardedBy("this")
  private final Deque<BalanceStep> history = new ArrayDeque<>();

  @GuardedBy("this")
  private final List<BalanceStep> failed = new ArrayList<>();

  @GuardedBy("this")
  private boolean running;

  /** A failed step, and how long its retry is delayed if the group is urgent. */
  private record Failure(long at, BalanceStep step, Duration urgentRetry) {}

  /** A started step and the time at which it ended. */
  private static final class Begun {
    final Step step;
    final long at;
    final BalanceStep.Builder told;
    final CompletableFuture<?> outcome;
    @Nullable Long endedAt;

    Begun(Step step, long at, BalanceStep.Builder told, CompletableFuture<?> outcome) {
      this.step = step;
      this.at = at;
      this.told = told;
      this.outcome = outcome;
    }
  }

  /**
   * Creates an empty tracker.
   *
   * @param nanoTime the monotonic clock
   */
  BalanceCourse(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  static BalanceStep.Builder describe(Step step) {
    BalanceStep.Builder told =
        BalanceStep.newBuilder().setGroup(step.group().value()).setReason(step.reason());
    if (step instanceof MoveLeader move) {
      told.setKind(BalanceStep.Kind.LEADER).setFrom(move.from().value()).setTo(move.to().value());
    } else if (step instanceof MoveReplica move) {
      told.setKind(BalanceStep.Kind.MOVE).setFrom(move.from().value()).setTo(move.to().value());
    } else if (step instanceof AddReplica add) {
      told.setKind(BalanceStep.Kind.ADD).setTo(add.to().value());
    } else if (step instanceof RemoveReplica remove) {
      told.setKind(BalanceStep.Kind.REMOVE).setFrom(remove.from().value());
    }
    return told;
  }

  /**
   * Records the start of a step.
   *
   * @param outcome completes when the step has ended
   */
  void begin(Step step, Timestamp time, CompletableFuture<?> outcome) {
    Begun now = new Begun(step, nanoTime.getAsLong(), describe(step).setBegun(time), outcome);
    synchronized (this) {
      begun.put(step.group(), now);
    }
    outcome.whenComplete((done, failure) -> end(now, failure));
  }

  private synchronized void end(Begun step, @Nullable Throwable failure) {
    long now = nanoTime.getAsLong();
    step.endedAt = now;
    step.told.setMillis(Duration.ofNanos(now - step.at).toMillis());
    if (failure != null) {
      step.told.setProblem(Steps.problem(failure));
      if (running) {
        failed.add(step.told.build());
      }
      Failure last = failures.get(step.step.group());
      Duration retry =
          last == null
              ? URGENT_RETRY_MIN
              : Collections.min(List.of(last.urgentRetry().multipliedBy(2), URGENT_RETRY_MAX));
      failures.put(step.step.group(), new Failure(now, step.told.build(), retry));
      begun.remove(step.step.group(), step);
    } else {
      failures.remove(step.step.group());
    }
    // the history of replica moves is in the coordinator's rows
    if (step.step instanceof MoveLeader) {
      history.add(step.told.build());
    }
    if (history.size() > HISTORY_MAX) {
      history.remove();
    }
  }

  /** Stops tracking finished steps that the cluster state reflects. */
  synchronized void see(ClusterPicture picture) {
    long now = nanoTime.getAsLong();
    for (ClusterPicture.Group group : picture.groups()) {
      Begun step = begun.get(group.id());
      if (step != null
          && step.endedAt != null
          && (isShown(step.step, group) || now - step.endedAt > SHOWN_MAX.toNanos())) {
        begun.remove(group.id());
      }
    }
    failures.values().removeIf(failure -> now - failure.at() > REST.toNanos());
  }

  private static boolean isShown(Step step, ClusterPicture.Group group) {
    return !(step instanceof MoveLeader move) || move.to().equals(group.leader());
  }

  /**
   * The groups whose last step failed and must not be retried yet.
   *
   * @param urgent groups that are retried within seconds, not after {@link #REST}
   */
  synchronized Set<GroupId> resting(Set<GroupId> urgent) {
    long now = nanoTime.getAsLong();
    Set<GroupId> resting = new HashSet<>();
    failures.forEach(
        (group, failure) -> {
          if (!urgent.contains(group) || now - failure.at() < failure.urgentRetry().toNanos()) {
            resting.add(group);
          }
        });
    return resting;
  }

  /** The last step of a group if it failed recently, otherwise null. */
  synchronized @Nullable BalanceStep lastFailure(GroupId group) {
    Failure failure = failures.get(group);
    return failure == null ? null : failure.step();
  }

  synchronized List<Step> underWay() {
    return begun.values().stream().map(step -> step.step).toList();
  }

  /** Returns the running steps, for display. */
  synchronized List<BalanceStep> told() {
    return begun.values().stream()
        .filter(step -> step.endedAt == null)
        .map(step -> step.told.build())
        .toList();
  }

  /**
   * Returns the outcome of a leader transfer of the group to this server, or null if none is in
   * flight.
   */
  synchronized @Nullable CompletableFuture<?> leading(GroupId group, ServerId to) {
    Begun same = begun.get(group);
    return same != null && same.step instanceof MoveLeader move && move.to().equals(to)
        ? same.outcome
        : null;
  }

  synchronized boolean isChanging(GroupId group) {
    return begun.containsKey(group);
  }

  /** Starts a run in which all steps are taken immediately, as requested by a command. */
  synchronized void run() {
    if (!running) {
      running = true;
      failed.clear();
      failures.clear();
    }
  }

  synchronized void endRun() {
    running = false;
  }

  synchronized boolean isRunning() {
    return running;
  }

  synchronized List<BalanceStep> history() {
    return List.copyOf(history);
  }

  /** Returns the failed steps of the current or last run. */
  synchronized List<BalanceStep> failed() {
    return List.copyOf(failed);
  }
}
