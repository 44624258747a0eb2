package io.curvefs.metaserver.balance;

import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.balance.ClusterPlacementState.GroupView;
import io.curvefs.metaserver.balance.ClusterPlacementState.ReplicaCost;
import io.curvefs.metaserver.balance.ClusterPlacementState.ServerView;
import io.curvefs.metaserver.balance.RebalanceStep.MoveLeader;
import io.curvefs.metaserver.balance.RebalanceStep.MoveReplica;
import io.curvefs.metaserver.balance.RebalanceStep.RemoveReplica;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * A cluster whose time passes by hand. It carries out what a policy asks for, and refuses what
 * would harm: it knows better than the policy who is up.
 */
final class SimulatedCluster {
  static final int ROUND_SECONDS = 10;
  private static final int MOVE_ROUNDS = 3;
  private static final int CATCH_UP_SECONDS = 20;
  private static final long DISK = 1L << 40;

  /** From a picture to the next steps. */
  @FunctionalInterface
  interface Policy {
    List<RebalanceStep> plan(ClusterPlacementState picture, BalanceThresholds limits);
  }

  private static final class Machine {
    final ServerId id;
    final String host;
    final String zone;
    boolean leaving;
    boolean up = true;
    int changedAt;

    Machine(int id, String host, String zone, int changedAt) {
      this.id = new ServerId(id);
      this.host = host;
      this.zone = zone;
      this.changedAt = changedAt;
    }
  }

  private record Begun(RebalanceStep step, int endsAt) {}

  private final BalanceThresholds limits;
  private final Policy policy;
  private final Random random;
  private final Map<ServerId, Machine> machines = new LinkedHashMap<>();
  private final Map<RaftGroupId, GroupView> groups = new LinkedHashMap<>();
  private final List<Begun> underWay = new ArrayList<>();
  private int now = 100_000;
  private int lastServer;
  private int stepCount;

  SimulatedCluster(BalanceThresholds limits, Policy policy, long seed) {
    this.limits = limits;
    this.policy = policy;
    this.random = new Random(seed);
  }

  /** Adds a server that has been up for long, or has just started. */
  ServerId join(String host, String zone, boolean isNew) {
    Machine machine = new Machine(++lastServer, host, zone, isNew ? now : 0);
    machines.put(machine.id, machine);
    return machine.id;
  }

  String zoneOf(ServerId id) {
    return machine(id).zone;
  }

  void form(ReplicaCost load, List<ServerId> members) {
    RaftGroupId id = new RaftGroupId(groups.size() + 1);
    groups.put(id, new GroupView(id, members, members.get(0), Set.of(), load));
  }

  /** Changes what all groups have to do. */
  void change(UnaryOperator<ReplicaCost> load) {
    groups.replaceAll(
        (id, old) ->
            new GroupView(id, old.members(), old.leader(), old.lagging(), load.apply(old.load())));
  }

  void stop(ServerId id) {
    set(id, false);
  }

  void start(ServerId id) {
    set(id, true);
  }

  private void set(ServerId id, boolean up) {
    Machine machine = machine(id);
    if (machine.up != up) {
      machine.up = up;
      machine.changedAt = now;
    }
  }

  void leave(ServerId id) {
    machine(id).leaving = true;
  }

  List<ServerId> servers() {
    return List.copyOf(machines.keySet());
  }

  List<GroupView> groups() {
    return List.copyOf(groups.values());
  }

  /** Steps begun so far. */
  int steps() {
    return stepCount;
  }

  private Machine machine(ServerId id) {
    return machines.get(id);
  }

  private GroupView group(RaftGroupId id) {
    return groups.get(id);
  }

  boolean isUp(ServerId id) {
    return machine(id).up;
  }

  private boolean isCurrent(ServerId id) {
    return isUp(id) && now - machine(id).changedAt >= CATCH_UP_SECONDS;
  }

  private boolean hasMajority(GroupView group) {
    return group.members().stream().filter(this::isUp).count() > group.members().size() / 2;
  }

  /**
   * Lets rounds pass until nothing is under way and nothing is planned.
   *
   * @return how many rounds that took
   */
  int settle(int roundsMax) {
    for (int round = 0; round < roundsMax; round++) {
      if (!passRound() && underWay.isEmpty()) {
        return round;
      }
    }
    throw new AssertionError("still busy after " + roundsMax + " rounds: " + underWay);
  }

  /** Returns whether a step was begun. */
  boolean passRound() {
    now += ROUND_SECONDS;
    underWay.removeIf(
        begun -> {
          if (begun.endsAt() <= now) {
            finish(begun.step());
          }
          return begun.endsAt() <= now;
        });
    groups.replaceAll((id, group) -> elect(group));
    ClusterPlacementState picture = picture();
    List<RebalanceStep> steps = policy.plan(picture, limits);
    for (RebalanceStep step : steps) {
      check(step);
      stepCount++;
      int rounds = step instanceof MoveLeader ? 1 : MOVE_ROUNDS;
      underWay.add(new Begun(step, now + ROUND_SECONDS * rounds));
    }
    return !steps.isEmpty();
  }

  ClusterPlacementState picture() {
    Map<ServerId, Long> bytes = new LinkedHashMap<>();
    for (GroupView group : groups.values()) {
      group.members().forEach(m -> bytes.merge(m, group.load().bytes(), Long::sum));
    }
    return new ClusterPlacementState(
        machines.values().stream()
            .map(machine -> server(machine, DISK - bytes.getOrDefault(machine.id, 0L)))
            .toList(),
        groups(),
        underWay.stream().map(Begun::step).toList());
  }

  private ServerView server(Machine machine, long free) {
    Duration since = Duration.ofSeconds(now - machine.changedAt);
    return new ServerView(
        machine.id,
        machine.host,
        machine.zone,
        machine.leaving,
        machine.up ? since : Duration.ZERO,
        machine.up ? Duration.ZERO : since,
        DISK,
        free);
  }

  private void finish(RebalanceStep step) {
    GroupView group = group(step.group());
    ServerId to = to(step);
    if (hasMajority(group) && (to == null || isUp(to))) {
      GroupView after = group.after(step);
      groups.put(group.id(), after);
      require(hasMajority(after), "no majority after", step);
    }
  }

  private GroupView elect(GroupView group) {
    Set<ServerId> behind = new HashSet<>(group.members());
    behind.removeIf(this::isCurrent);
    ServerId leader = group.leader();
    if (leader == null || !isUp(leader) || !group.members().contains(leader)) {
      List<ServerId> able = group.members().stream().filter(this::isCurrent).toList();
      leader = able.isEmpty() || !hasMajority(group) ? null : able.get(random.nextInt(able.size()));
    }
    return new GroupView(group.id(), group.members(), leader, behind, group.load());
  }

  private static ServerId to(RebalanceStep step) {
    return step instanceof MoveLeader move
        ? move.to()
        : step instanceof MoveReplica move
            ? move.to()
            : step instanceof RebalanceStep.AddReplica add ? add.to() : null;
  }

  private static ServerId from(RebalanceStep step) {
    return step instanceof MoveLeader move
        ? move.from()
        : step instanceof MoveReplica move
            ? move.from()
            : step instanceof RemoveReplica remove ? remove.from() : null;
  }

  /** What no policy may ask for, whatever it is good for. */
  private void check(RebalanceStep step) {
    GroupView group = group(step.group());
    ServerId from = from(step);
    ServerId to = to(step);
    require(!step.reason().isEmpty(), "no reason", step);
    require(underWay.stream().noneMatch(b -> b.step().group().equals(step.group())), "busy", step);
    require(
        underWay.stream()
            .filter(begun -> begun.step() instanceof MoveLeader == step instanceof MoveLeader)
            .flatMap(begun -> Stream.of(to(begun.step()), from(begun.step())))
            .noneMatch(id -> id != null && isUp(id) && (id.equals(from) || id.equals(to))),
        "two steps for a server",
        step);
    require(hasMajority(group), "no majority", step);
    if (to != null) {
      require(isUp(to) && !machine(to).leaving, "to a server that is down or leaving", step);
    }
    if (step instanceof MoveLeader) {
      require(from.equals(group.leader()) && group.members().contains(to), "not of it", step);
      require(isCurrent(to), "leader that is behind", step);
    } else {
      require(from == null || group.members().contains(from), "not a member", step);
      require(to == null || !group.members().contains(to), "a member already", step);
      require(
          from == null
              || isUp(from)
              || machine(from).leaving
              || now - machine(from).changedAt >= limits.lostAfter().toSeconds(),
          "a server that may come back is replaced",
          step);
      require(hasMajority(group.after(step)), "no majority after", step);
    }
  }

  private void require(boolean isSo, String problem, RebalanceStep step) {
    if (!isSo) {
      throw new AssertionError(problem + ": " + step + " of " + group(step.group()));
    }
  }

  /** Whether every group has all its replicas, on servers that stay, in as many zones as can be. */
  boolean isWhole() {
    List<Machine> staying = machines.values().stream().filter(m -> m.up && !m.leaving).toList();
    long zones = staying.stream().map(machine -> machine.zone).distinct().count();
    return groups.values().stream()
        .map(group -> group.members().stream().map(this::machine).toList())
        .allMatch(
            members ->
                members.size() == limits.replicas()
                    && staying.containsAll(members)
                    && members.stream().map(machine -> machine.zone).distinct().count()
                        == Math.min(zones, limits.replicas()));
  }

  /** The operations/s of the busiest group. */
  double mostOperations() {
    return groups.values().stream().mapToDouble(this::operations).max().orElse(0);
  }

  /** The same as a part of the mean that a server leads. */
  double heaviestGroup() {
    double sum = groups.values().stream().mapToDouble(this::operations).sum();
    long count = machines.values().stream().filter(m -> m.up && !m.leaving).count();
    return mostOperations() * count / sum;
  }

  /** Most operations/s that a server leads, by the mean of all that are up and stay. */
  double leaderRatio() {
    Map<ServerId, Double> led = new LinkedHashMap<>();
    machines.values().stream().filter(m -> m.up && !m.leaving).forEach(m -> led.put(m.id, 0.0));
    for (GroupView group : groups.values()) {
      led.computeIfPresent(group.leader(), (id, sum) -> sum + operations(group));
    }
    double sum = led.values().stream().mapToDouble(load -> load).sum();
    return led.values().stream().mapToDouble(load -> load).max().orElse(0) * led.size() / sum;
  }

  private double operations(GroupView group) {
    return Math.max(group.load().operationsPerSecond(), limits.idleOperationsPerSecond());
  }
}
