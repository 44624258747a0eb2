package io.curvefs.metaserver.coordinator.membership;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.BalanceThresholds;
import io.curvefs.metaserver.balance.ClusterPlacementState;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep;
import io.curvefs.metaserver.balance.RebalanceStep.SplitGroup;
import io.curvefs.metaserver.balance.RunPlan;
import io.curvefs.metaserver.balance.RunPlanner;
import io.curvefs.metaserver.balance.StepSchedule;
import io.curvefs.metaserver.coordinator.leader.BalanceStepTracker;
import io.curvefs.metaserver.coordinator.leader.Coordinator.LeaderTerm;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.BalanceStep;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The balancing runs of one coordinator term. A run follows a fixed list of steps, whatever the
 * load does meanwhile. It plans again only when the cluster changes under it, says why, and does so
 * a bounded number of times, so it always ends. Confined to the balancer's thread.
 */
final class BalanceRunner {
  private static final Logger log = LoggerFactory.getLogger(BalanceRunner.class);
  private static final int REPLANS_MAX = 5;

  /** A plan that was shown longer ago has nothing to do with a new run. */
  private static final Duration SHOWN_PLAN_AGE_MAX = Duration.ofHours(1);

  /** A step fails if it cannot start for this long while nothing else happens. */
  private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

  /** A run without progress ends. Longer than {@link ReplicaMover#STALL_TIMEOUT}. */
  private static final Duration STALL_TIMEOUT = Duration.ofMinutes(5);

  /** How often a cluster with automatic splits checks whether it needs a run. */
  private static final Duration AUTOMATIC_PERIOD = Duration.ofSeconds(30);

  private enum Mode {
    WITHOUT_SPLITS,
    WITH_SPLITS,
    /** With splits, and only on servers that have been up for a while. */
    AUTOMATIC
  }

  private record ShownPlan(RunPlan plan, Mode mode, ClusterPlacementState picture, Duration at) {}

  /** Changes whenever a run gets anywhere. */
  private record Progress(int remaining, int inFlight, long copiedBytes, int startingGroups) {}

  /** The plan that a run follows, and what the cluster looked like when that was made. */
  private record Attempt(
      RunPlan plan,
      StepSchedule schedule,
      Map<ServerId, String> servers,
      Set<RaftGroupId> unsettledGroups,
      Map<RaftGroupId, GroupView> plannedGroups,
      int failures) {}

  private final LeaderTerm term;
  private final List<String> deviations = new ArrayList<>();
  private @Nullable ShownPlan shown;
  private Duration nextAutomaticCheck = Duration.ZERO;
  private boolean hasEnded;

  /** Null unless a run is in progress. The following fields describe that run. */
  private @Nullable Attempt attempt;

  private Mode mode = Mode.WITHOUT_SPLITS;
  private int replans;
  private @Nullable Progress progress;
  private Duration progressAt = Duration.ZERO;

  BalanceRunner(LeaderTerm term) {
    this.term = term;
  }

  LeaderTerm term() {
    return term;
  }

  boolean isRunning() {
    return attempt != null;
  }

  /** Whether a run has ended in this term, and no other is in progress. */
  boolean hasEnded() {
    return hasEnded && attempt == null;
  }

  /** Returns why the current or last run has left its plan. */
  List<String> deviations() {
    return List.copyOf(deviations);
  }

  /** Returns what is left of the current run, or else what a new one would do. */
  RunPlan plan(CoordinatorTables tables, ClusterPlacementState picture, boolean maySplit) {
    Attempt current = attempt;
    if (current == null) {
      return planner(tables, requested(maySplit)).plan(picture);
    }
    RunPlan plan = current.plan();
    return new RunPlan(
        current.schedule().remaining(), plan.withoutSplits(), plan.obstacles(), plan.warnings());
  }

  /** Makes the next run follow a plan that an admin has seen, for as long as it is a good one. */
  void remember(RunPlan plan, ClusterPlacementState picture, boolean maySplit) {
    if (attempt == null) {
      shown = new ShownPlan(plan, requested(maySplit), picture, now());
    }
  }

  private static Mode requested(boolean maySplit) {
    return maySplit ? Mode.WITH_SPLITS : Mode.WITHOUT_SPLITS;
  }

  private Duration now() {
    return term.reports().collectionTime();
  }

  private RunPlanner planner(CoordinatorTables tables, Mode of) {
    BalanceThresholds limits = BalanceStepExecutor.limits(tables);
    boolean hasFailedToCreate =
        attempt != null
            && term.balance().failed().stream()
                .anyMatch(step -> step.getKind() == BalanceStep.Kind.CREATE);
    Function<RaftGroupId, @Nullable String> obstacle = group -> obstacle(tables, group);
    return new RunPlanner(
        of == Mode.AUTOMATIC ? limits : limits.withoutMinimumUptime(),
        ClusterExpander.GROUP_INODES_MAX,
        ClusterExpander.isGrowthEnabled(tables) && !hasFailedToCreate,
        of == Mode.WITHOUT_SPLITS ? null : obstacle);
  }

  private @Nullable String obstacle(CoordinatorTables tables, RaftGroupId group) {
    String obstacle = GroupSplitter.obstacle(term, tables, group.value());
    BalanceStep failure = term.balance().lastFailure(group);
    return obstacle == null && failure != null
        ? "its last step failed (" + failure.getProblem() + "): 'curvefs balance run' tries again"
        : obstacle;
  }

  /**
   * Starts a run on command, or joins the one in progress. The latest command decides whether that
   * run goes on splitting, unless it is of a release that knows no splits.
   */
  void start(CoordinatorTables tables, BalanceRequest request) {
    Mode wanted = requested(request.getMaySplit());
    if (attempt != null) {
      if (request.hasMaySplit() && mode != wanted) {
        mode = wanted;
        replan(tables, "a command has taken over the run in progress");
      }
      return;
    }
    term.balance().forgetFailures();
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(term, tables);
    RunPlanner planner = planner(tables, wanted);
    RunPlan fresh = planner.plan(picture);
    begin(wanted, fresh, tables, picture);
    ShownPlan seen = shown;
    if (seen == null || seen.mode() != wanted) {
      return;
    }
    shown = null;
    Duration age = now().minus(seen.at());
    if (age.compareTo(SHOWN_PLAN_AGE_MAX) > 0 || isSame(seen.plan().steps(), fresh.steps())) {
      return;
    }
    String change =
        serverChange(serverStates(tables, seen.picture()), serverStates(tables, picture));
    if (change == null && !placement(seen.picture()).equals(placement(picture))) {
      change = "groups, replicas or leaders have changed";
    }
    if (change == null && !seen.plan().obstacles().equals(fresh.obstacles())) {
      change = "the obstacles to splits have changed";
    }
    if (change == null && planner.isStillGood(seen.plan(), fresh, picture)) {
      follow(seen.plan(), tables, picture);
    } else {
      deviate(
          "the steps differ from those that 'curvefs balance plan' showed %d s ago, because %s"
              .formatted(
                  age.toSeconds(),
                  change == null ? "the load or the settings have changed" : change));
    }
  }

  private static List<String> placement(ClusterPlacementState picture) {
    return picture.after(List.of()).groups().stream()
        .map(
            group ->
                "%s on %s, led by %s"
                    .formatted(
                        group.id(),
                        group.members().stream().map(ServerId::value).sorted().toList(),
                        group.leader()))
        .toList();
  }

  /** Starts a run without a command if groups should be split or created. */
  void startIfNeeded(CoordinatorTables tables) {
    // A run would wait for a split that hangs, and keep the other groups from being repaired.
    if (now().compareTo(nextAutomaticCheck) < 0 || tables.runningSplit() != null) {
      return;
    }
    nextAutomaticCheck = now().plus(AUTOMATIC_PERIOD);
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(term, tables);
    if (picture.groups().stream().anyMatch(group -> group.leader() == null)) {
      return;
    }
    RunPlan plan = planner(tables, Mode.AUTOMATIC).plan(picture);
    if (plan.hasSplits() || plan.createsGroups()) {
      begin(Mode.AUTOMATIC, plan, tables, picture);
    }
  }

  private void begin(
      Mode newMode, RunPlan plan, CoordinatorTables tables, ClusterPlacementState picture) {
    term.balance().startRun();
    mode = newMode;
    replans = 0;
    deviations.clear();
    follow(plan, tables, picture);
  }

  private void follow(RunPlan plan, CoordinatorTables tables, ClusterPlacementState picture) {
    attempt =
        new Attempt(
            plan,
            new StepSchedule(plan.steps()),
            serverStates(tables, picture),
            unsettledGroups(picture),
            picture.after(plan.steps()).groupsById(),
            term.balance().failed().size());
    progress = null;
    term.balance().setSplitsAhead(plan.hasSplits());
  }

  /** Returns the steps of the current run that must start now, and ends it if there are no more. */
  List<RebalanceStep> advance(CoordinatorTables tables) {
    Attempt current = attempt;
    if (current == null) {
      return List.of();
    }
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(term, tables);
    List<RebalanceStep> remaining = current.schedule().remaining();
    int startingGroups = ClusterExpander.startingGroups(picture, tables);
    Duration stall = stall(remaining, picture, startingGroups);
    term.balance().setSplitsAhead(hasSplit(remaining) || hasSplit(picture.inFlight()));
    if (mode == Mode.AUTOMATIC && tables.cluster().hasBalancingPaused()) {
      end();
    } else if (stall.compareTo(STALL_TIMEOUT) >= 0) {
      giveUp(picture, remaining, "no progress for " + STALL_TIMEOUT.toMinutes() + " minutes");
    } else if (hasSplit(picture.inFlight()) || handleChanges(current, tables, picture)) {
      return List.of();
    } else if (remaining.isEmpty()) {
      if (picture.inFlight().isEmpty() && startingGroups == 0) {
        end();
      }
    } else {
      return startSteps(current, tables, picture, stall);
    }
    return List.of();
  }

  private List<RebalanceStep> startSteps(
      Attempt current, CoordinatorTables tables, ClusterPlacementState picture, Duration stall) {
    List<RebalanceStep> remaining = current.schedule().remaining();
    boolean isIdle = picture.inFlight().isEmpty();
    boolean isUntouched = replans == 0 && remaining.size() == current.plan().steps().size();
    if (isUntouched && !isIdle && !current.plan().obstacles().isEmpty()) {
      return List.of(); // an earlier step may be the obstacle, and splits should come first
    }
    List<RebalanceStep> started =
        current
            .schedule()
            .start(
                picture,
                BalanceStepExecutor.limits(tables),
                group -> obstacle(tables, group) == null);
    if (isIdle
        && remaining.equals(current.schedule().remaining())
        && stall.compareTo(START_TIMEOUT) >= 0) {
      RebalanceStep step = remaining.get(0);
      String problem = step instanceof SplitGroup ? obstacle(tables, step.group()) : null;
      term.balance()
          .abandon(
              step,
              problem == null
                  ? "a leader is missing or a replica lags: 'curvefs cluster' shows which"
                  : problem);
    }
    return started;
  }

  private static boolean hasSplit(List<RebalanceStep> steps) {
    return steps.stream().anyMatch(SplitGroup.class::isInstance);
  }

  /** Returns for how long the run has made no progress. */
  private Duration stall(
      List<RebalanceStep> remaining, ClusterPlacementState picture, int startingGroups) {
    long copiedBytes =
        term.reports().copies().stream()
            .mapToLong(
                copy ->
                    copy.getProgress().getReceivedBytes() + copy.getProgress().getVerifiedBytes())
            .sum();
    Progress latest =
        new Progress(remaining.size(), picture.inFlight().size(), copiedBytes, startingGroups);
    if (!latest.equals(progress)) {
      progress = latest;
      progressAt = now();
    }
    return now().minus(progressAt);
  }

  /** Plans again if necessary, and returns true if no step of the old plan may start. */
  private boolean handleChanges(
      Attempt current, CoordinatorTables tables, ClusterPlacementState picture) {
    String serverChange = serverChange(current.servers(), serverStates(tables, picture));
    List<BalanceStep> failed = term.balance().failed();
    String change = serverChange;
    if (change == null) {
      change =
          failed.size() > current.failures()
              ? "a step of group " + failed.get(current.failures()).getGroup() + " failed"
              : current.schedule().conflict(picture);
    }
    boolean isIdle = picture.inFlight().isEmpty();
    if (change == null && isIdle && replans < REPLANS_MAX) {
      change = newOpportunity(current, tables, picture);
    }
    // The repair after the loss of a server must not wait for a long copy.
    if (change != null && (isIdle || serverChange != null)) {
      if (replans++ < REPLANS_MAX) {
        replan(tables, change);
      } else {
        giveUp(picture, current.schedule().remaining(), "the cluster keeps changing: " + change);
      }
    }
    return change != null;
  }

  private @Nullable String newOpportunity(
      Attempt current, CoordinatorTables tables, ClusterPlacementState picture) {
    Set<RaftGroupId> unsettled = unsettledGroups(picture);
    return Stream.concat(
            current.plan().obstacles().keySet().stream()
                .filter(group -> obstacle(tables, group) == null)
                .map(group -> "group " + group + " can be split now"),
            current.unsettledGroups().stream()
                .filter(group -> !unsettled.contains(group))
                .map(group -> "group " + group + " is available again"))
        .findFirst()
        .orElseGet(
            () -> current.schedule().remaining().isEmpty() ? election(current, picture) : null);
  }

  /** Describes an election that has undone a part of a finished plan, or returns null. */
  private static @Nullable String election(Attempt finished, ClusterPlacementState picture) {
    for (GroupView group : picture.groups()) {
      GroupView planned = finished.plannedGroups().get(group.id());
      ServerId leader = group.leader();
      if (planned != null && leader != null && !leader.equals(planned.leader())) {
        return "group " + group.id() + " has elected server " + leader;
      }
    }
    return null;
  }

  /** Returns the groups that a plan has to leave as they are. */
  private static Set<RaftGroupId> unsettledGroups(ClusterPlacementState picture) {
    return picture.groups().stream()
        .filter(
            group ->
                group.leader() == null
                    || !group.lagging().isEmpty()
                    || picture.frozenGroups().contains(group.id()))
        .map(GroupView::id)
        .collect(Collectors.toCollection(LinkedHashSet::new));
  }

  private void replan(CoordinatorTables tables, String why) {
    ClusterPlacementState picture = BalanceStepExecutor.clusterState(term, tables);
    RunPlan plan = planner(tables, mode).plan(picture);
    if (attempt != null && !isSame(attempt.schedule().remaining(), plan.steps())) {
      deviate("the remaining steps were planned again, because " + why);
    }
    follow(plan, tables, picture);
  }

  private static boolean isSame(List<RebalanceStep> some, List<RebalanceStep> others) {
    return withoutReasons(some).equals(withoutReasons(others));
  }

  private static List<BalanceStep> withoutReasons(List<RebalanceStep> steps) {
    return steps.stream()
        .map(step -> BalanceStepTracker.describe(step).clearReason().build())
        .toList();
  }

  private static Map<ServerId, String> serverStates(
      CoordinatorTables tables, ClusterPlacementState picture) {
    BalanceThresholds limits = BalanceLimitsHandler.policy(tables);
    Map<ServerId, String> states = new LinkedHashMap<>();
    for (ServerView server : picture.servers()) {
      String state;
      if (server.silentFor().compareTo(limits.lostAfter()) >= 0) {
        state = "is lost";
      } else if (server.leaving()) {
        state = "is leaving";
      } else if (server.silentFor().compareTo(limits.silentAfter()) >= 0) {
        state = "does not respond";
      } else {
        state = "has become available";
      }
      states.put(server.id(), state);
    }
    return states;
  }

  /** Ignores a server that has left, because it had no replicas. */
  private static @Nullable String serverChange(
      Map<ServerId, String> before, Map<ServerId, String> now) {
    return now.entrySet().stream()
        .filter(server -> !server.getValue().equals(before.get(server.getKey())))
        .map(server -> "server " + server.getKey() + " " + server.getValue())
        .findFirst()
        .orElse(null);
  }

  private void deviate(String text) {
    log.info("balancing run: {}", text);
    deviations.add(text);
  }

  private void giveUp(ClusterPlacementState picture, List<RebalanceStep> remaining, String why) {
    deviate("the run has ended early: " + why);
    Stream.concat(remaining.stream(), picture.inFlight().stream())
        .findFirst()
        .ifPresent(step -> term.balance().abandon(step, why));
    end();
  }

  private void end() {
    attempt = null;
    hasEnded = true;
    term.balance().endRun();
  }
}
