package io.curvefs.simulation;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.BalanceRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Injects faults for a while, and then repairs everything. Each seed enables a random subset of the
 * faults (swarm testing), because some faults hide the effects of others. {@link SplitFaults} runs
 * beside them.
 */
public final class FaultInjector {
  /** The kinds of faults. Each occurrence is counted as {@code fault.NAME}. */
  enum Fault {
    LEADER_CHANGE,
    SERVER_CRASH,
    SERVER_RESTART,
    HOST_CRASH,
    PAUSE,
    PARTITION,
    CLOCK_JUMP,
    MESSAGES,
    SLOW_LOG,
    STORE,
    STORE_OUTAGE,
    GROWTH,
    CRASH_AT_ENTRY,
    LEADER_CHANGE_AT_ENTRY,
    PAUSE_AT_ENTRY
  }

  private static final Duration OUTAGE_MIN = Duration.ofMillis(200);

  /** Longer than a session's lease. */
  static final Duration OUTAGE_MAX = Duration.ofSeconds(45);

  private static final Duration CLOCK_OFFSET_MAX = Duration.ofSeconds(100);
  private static final int ADDED_SERVERS_MAX = 2;

  private final SimulatedCluster cluster;
  private final List<? extends Machine> hosts;
  private final AdminClient admin;
  private final Simulation simulation;
  private final SimulatedRaft raft;
  private final List<Fault> armed = new ArrayList<>();
  private final Map<String, Integer> entrySteps = new HashMap<>();
  private int addedServers;
  private boolean isStopped;

  public FaultInjector(SimulatedCluster cluster, List<? extends Machine> hosts, AdminClient admin) {
    this.cluster = cluster;
    this.hosts = hosts;
    this.admin = admin;
    simulation = cluster.simulation();
    raft = cluster.raft();
  }

  /** Runs in the driver. */
  public void run(Duration duration) {
    // Consecutive seeds start with different faults, so that a short series has them all.
    Fault first = Fault.values()[Math.floorMod(simulation.seed(), Fault.values().length)];
    List<Fault> enabled =
        Arrays.stream(Fault.values())
            .filter(fault -> fault == first || simulation.chance(probability(fault)))
            .toList();
    Duration intervalMax = simulation.between(Duration.ofSeconds(2), Duration.ofSeconds(12));
    simulation.trace(() -> "faults " + enabled + " for " + duration);
    if (simulation.chance(0.5)) { // repeated requests delay nothing, so they hide no other fault
      cluster.network().setFaults(new SimulatedNetwork.Faults(0, 0, 0.1, Duration.ofSeconds(20)));
    }
    EntryHook hook = this::afterEntryStep;
    raft.addHook(hook);
    if (Splits.areUsedBy(simulation.seed())) {
      simulation.driver().spawn(new SplitFaults(cluster, hosts, admin, this)::run);
    }
    long end = simulation.nanos() + duration.toNanos();
    for (Fault next = first; simulation.nanos() < end; next = pick(enabled)) {
      simulation.driver().pause(simulation.between(Duration.ofMillis(300), intervalMax));
      inject(next);
    }
    raft.removeHook(hook);
    repair();
  }

  /** Growth is enabled less often, because its new groups make a run several times slower. */
  private static double probability(Fault fault) {
    return fault == Fault.GROWTH ? 0.1 : 0.4;
  }

  private void inject(Fault fault) {
    Runnable injection =
        switch (fault) {
          case LEADER_CHANGE -> this::changeLeaders;
          case SERVER_CRASH -> () -> pick(cluster.servers()).crash(outage());
          case SERVER_RESTART ->
              () ->
                  pick(cluster.servers())
                      .restartGracefully(simulation.between(OUTAGE_MIN, Duration.ofSeconds(5)));
          case HOST_CRASH -> () -> pick(hosts).crash(outage());
          case PAUSE -> () -> suspend(pick(machines()).process());
          case PARTITION -> this::partition;
          case CLOCK_JUMP -> this::jumpClock;
          case MESSAGES -> this::disturbMessages;
          case SLOW_LOG -> () -> raft.setSlowChance(rate(0.2));
          case STORE -> this::disturbStore;
          case STORE_OUTAGE -> this::stopStore;
          case GROWTH -> this::grow;
          case CRASH_AT_ENTRY, LEADER_CHANGE_AT_ENTRY, PAUSE_AT_ENTRY -> null;
        };
    if (injection == null) {
      // A leader change is brief, so a run has time for many.
      int count = fault == Fault.LEADER_CHANGE_AT_ENTRY ? simulation.random().nextInt(1, 16) : 1;
      armed.addAll(Collections.nCopies(count, fault));
    } else {
      record(fault, "");
      injection.run();
    }
  }

  /**
   * Often a host is cut off just before, so that the new leaders do not know its leases and opens.
   */
  private void changeLeaders() {
    if (simulation.chance(0.5)) {
      raft.depose(pick(cluster.groups()), Uncommitted.RANDOM);
      return;
    }
    String host = pick(hosts).name();
    Duration duration = simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(12));
    cluster.servers().forEach(server -> block(server.name(), host, duration));
    cluster.servers().forEach(server -> block(host, server.name(), duration));
    cluster.dataGroups().forEach(group -> raft.depose(group, Uncommitted.RANDOM));
  }

  private void record(Fault fault, String detail) {
    simulation.count("fault." + fault);
    simulation.trace(() -> "FAULT " + fault + detail);
  }

  /** Fires an armed fault. Rare kinds of entries, such as a transaction's, are hit more often. */
  private void afterEntryStep(
      EntryHook.Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader) {
    String kind = entry.getMutation().hasDecision() ? "DECISION" : entry.getBodyCase().name();
    int seen = entrySteps.merge(kind, 1, Integer::sum);
    if (armed.isEmpty() || !simulation.chance(0.3 / Math.sqrt(seen))) {
      return;
    }
    Fault fault = armed.remove(simulation.random().nextInt(armed.size()));
    record(fault, ": " + kind + " is " + step + " in group " + group);
    if (fault == Fault.LEADER_CHANGE_AT_ENTRY) {
      raft.depose(group, Uncommitted.RANDOM);
    } else if (fault == Fault.PAUSE_AT_ENTRY) {
      suspend(leader);
    } else {
      crash(leader);
    }
  }

  boolean isStopped() {
    return isStopped;
  }

  /** Crashes the server that runs in a process. Does not return to a task of that process. */
  void crash(SimulatedProcess process) {
    cluster.servers().stream()
        .filter(server -> server.process().equals(process))
        .findFirst()
        .ifPresent(server -> server.crash(outage()));
  }

  void suspend(SimulatedProcess process) {
    Duration duration = outage();
    simulation.trace(() -> process + " is suspended for " + duration);
    process.suspend();
    undoAfter(duration, process::resume);
  }

  /** Cuts one machine off from some or all others, in one or both directions. */
  private void partition() {
    String victim = pick(machines()).name();
    boolean isTotal = simulation.chance(0.5);
    int directions = simulation.random().nextInt(4);
    Duration duration = outage();
    for (Machine other : machines()) {
      if (!other.name().equals(victim) && (isTotal || simulation.chance(0.5))) {
        if (directions != 0) {
          block(victim, other.name(), duration);
        }
        if (directions != 1) {
          block(other.name(), victim, duration);
        }
      }
    }
  }

  void block(String from, String to, Duration duration) {
    simulation.trace(() -> from + " cannot reach " + to + " for " + duration);
    cluster.network().block(from, to);
    undoAfter(duration, () -> cluster.network().unblock(from, to));
  }

  private void jumpClock() {
    Machine machine = pick(machines());
    Duration offset =
        simulation
            .between(Duration.ofMillis(10), CLOCK_OFFSET_MAX)
            .multipliedBy(simulation.chance(0.5) ? 1 : -1);
    simulation.trace(() -> "the clock of " + machine.name() + " is off by " + offset);
    machine.setWallClockOffset(offset);
  }

  private void disturbMessages() {
    Duration delayMax = simulation.between(Duration.ofMillis(100), Duration.ofSeconds(20));
    cluster
        .network()
        .setFaults(new SimulatedNetwork.Faults(rate(0.05), rate(0.2), rate(0.2), delayMax));
  }

  private void disturbStore() {
    cluster
        .bucket()
        .setFaults(new SimulatedBucket.Faults(rate(0.3), rate(0.5), rate(0.3), rate(1)));
  }

  private void stopStore() {
    cluster.bucket().setFaults(new SimulatedBucket.Faults(1, 0.5, 0, 0));
    undoAfter(outage(), () -> cluster.bucket().setFaults(SimulatedBucket.Faults.NONE));
  }

  /** Adds a server, and lets the balancer move replicas and create groups. */
  private void grow() {
    if (addedServers < ADDED_SERVERS_MAX) {
      addedServers++;
      cluster.addServer().start();
    }
    BalanceRequest.Builder balance = BalanceRequest.newBuilder().setKind(BalanceRequest.Kind.RUN);
    simulation
        .driver()
        .spawn(
            () -> {
              simulation.driver().pause(Duration.ofSeconds(3));
              try {
                admin.coordinate(CoordinateRequest.newBuilder().setBalance(balance));
              } catch (ErrorCodeException e) {
                simulation.trace(() -> "cannot start the balancer: " + e.getMessage());
              }
            });
  }

  private void repair() {
    isStopped = true;
    cluster.network().heal();
    cluster.bucket().setFaults(SimulatedBucket.Faults.NONE);
    raft.setSlowChance(0);
    for (Machine machine : machines()) {
      machine.setWallClockOffset(Duration.ZERO);
      machine.process().resume();
      machine.start();
    }
  }

  private void undoAfter(Duration duration, Runnable undo) {
    simulation
        .driver()
        .after(duration)
        .execute(
            () -> {
              if (!isStopped) {
                undo.run();
              }
            });
  }

  private List<Machine> machines() {
    return Stream.<Machine>concat(cluster.servers().stream(), hosts.stream()).toList();
  }

  Duration outage() {
    return simulation.between(OUTAGE_MIN, OUTAGE_MAX);
  }

  /** Returns a probability up to the given one, and often 0. */
  private double rate(double max) {
    return simulation.chance(0.3) ? 0 : simulation.random().nextDouble(max);
  }

  <T> T pick(List<T> choices) {
    return choices.get(simulation.random().nextInt(choices.size()));
  }
}
