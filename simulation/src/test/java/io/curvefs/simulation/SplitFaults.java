package io.curvefs.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.simulation.EntryHook;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Splits groups for as long as a {@link FaultInjector} runs, and aims faults at the steps. A split
 * takes milliseconds, so random faults would seldom hit one.
 */
final class SplitFaults {
  /** What a split waits for. Each occurrence is counted as {@code splits.after.NAME}. */
  enum Prelude {
    NOTHING,
    /** A host is cut off or paused, and returns with the parent's routing, lease and session. */
    ABSENT_HOST,
    /** The group has applied a mutation, and the hosts get no reply before the split is done. */
    LOST_REPLY,
    /** The group has a part in a transaction, which a change of leaders leaves unfinished. */
    TRANSACTION,
    /** The group has prepared a transaction, and the other groups are slow to decide it. */
    SLOW_DECISION
  }

  /** Where a fault strikes. Each occurrence is counted as {@code splits.fault-at.NAME}. */
  enum Moment {
    BEGIN,
    SEAL,
    /** Before, between or after the two children, on any member. */
    DERIVE,
    COMMIT,
    /** After the commit, while the servers start the children and delete the parent. */
    RETIREMENT
  }

  private enum Fault {
    CRASH,
    PAUSE,
    ISOLATION,
    LEADER_CHANGE
  }

  private static final int SPLITS_MAX = 4;
  private static final Duration TRIGGER_WAIT_MAX = Duration.ofSeconds(4);

  private final SimulatedCluster cluster;
  private final List<? extends Machine> hosts;
  private final FaultInjector faults;
  private final Splits splits;
  private final Simulation simulation;
  private final SimulatedProcess driver;
  private final SimulatedRaft raft;

  /** The moments of the current split at which a fault is still due. */
  private final List<Moment> armed = new ArrayList<>();

  SplitFaults(
      SimulatedCluster cluster,
      List<? extends Machine> hosts,
      AdminClient admin,
      FaultInjector faults) {
    this.cluster = cluster;
    this.hosts = hosts;
    this.faults = faults;
    splits = new Splits(cluster, admin);
    simulation = cluster.simulation();
    driver = simulation.driver();
    raft = cluster.raft();
  }

  /** Runs in the driver. */
  void run() {
    EntryHook hook = this::afterEntryStep;
    raft.addHook(hook);
    raft.setDeriveHook(this::duringDerive);
    int faultsMax = simulation.random().nextInt(4);
    int end = cluster.tables().splits().size() + simulation.random().nextInt(2, SPLITS_MAX + 1);
    driver.pause(simulation.between(Duration.ofSeconds(2), Duration.ofSeconds(12)));
    while (!faults.isStopped() && cluster.tables().splits().size() < end) {
      armed.clear();
      for (int left = simulation.random().nextInt(faultsMax + 1); left > 0; left--) {
        armed.add(faults.pick(List.of(Moment.values())));
      }
      splits.pickGroup().map(this::runPrelude).ifPresent(splits::split);
      driver.pause(simulation.between(Duration.ofMillis(300), Duration.ofSeconds(12)));
    }
    raft.removeHook(hook);
    armed.clear();
  }

  /** Returns the group to split, which is another one if that has had the awaited entry first. */
  private RaftGroupId runPrelude(RaftGroupId chosen) {
    Prelude prelude = faults.pick(List.of(Prelude.values()));
    Optional<RaftGroupId> group =
        switch (prelude) {
          case NOTHING -> Optional.of(chosen);
          case ABSENT_HOST -> {
            removeHost();
            yield Optional.of(chosen);
          }
          case LOST_REPLY ->
              afterEntry(entry -> entry.getMutation().hasRequest(), any -> dropReplies());
          case TRANSACTION ->
              afterEntry(
                  entry -> entry.hasPrepare() || entry.getMutation().hasDecision(),
                  any -> cluster.dataGroups().forEach(one -> raft.depose(one, Uncommitted.RANDOM)));
          case SLOW_DECISION -> afterEntry(LogEntry::hasPrepare, this::delayOtherGroups);
        };
    if (group.isPresent()) {
      simulation.count("splits.after." + prelude);
      simulation.trace(() -> "SPLIT follows " + prelude);
    }
    return group.orElse(chosen);
  }

  private void removeHost() {
    Machine host = faults.pick(hosts);
    if (simulation.chance(0.3)) {
      faults.suspend(host.process());
    } else {
      isolate(host.name(), simulation.between(Duration.ofSeconds(2), FaultInjector.OUTAGE_MAX));
    }
  }

  private void delayOtherGroups(RaftGroupId prepared) {
    for (RaftGroupId group : cluster.dataGroups()) {
      if (!group.equals(prepared) && raft.groups().contains(group)) {
        raft.delayNextCommit(
            group, simulation.between(Duration.ofMillis(100), Duration.ofSeconds(3)));
      }
    }
  }

  private void dropReplies() {
    for (Machine host : hosts) {
      Duration duration = simulation.between(Duration.ofMillis(200), Duration.ofSeconds(6));
      cluster.servers().forEach(server -> faults.block(server.name(), host.name(), duration));
    }
  }

  /** Injects a fault when a group next applies a matching entry, and returns that group. */
  private Optional<RaftGroupId> afterEntry(
      Predicate<LogEntry> matches, Consumer<RaftGroupId> fault) {
    CompletableFuture<Optional<RaftGroupId>> found =
        driver.completeOnTimeout(new CompletableFuture<>(), Optional.empty(), TRIGGER_WAIT_MAX);
    EntryHook hook =
        (step, group, entry, leader) -> {
          if (step == Step.APPLIED
              && !faults.isStopped()
              && matches.test(entry)
              && splits.isDivisible(group)
              && found.complete(Optional.of(group))) {
            fault.accept(group);
          }
        };
    raft.addHook(hook);
    Optional<RaftGroupId> group = driver.join(found);
    raft.removeHook(hook);
    return group;
  }

  private void afterEntryStep(
      Step step, RaftGroupId group, LogEntry entry, SimulatedProcess leader) {
    // Each of the four steps is equally likely to get the fault.
    double chance = 1.0 / EnumSet.range(step, Step.ACKNOWLEDGED).size();
    if (entry.getCoordinator().hasBeginSplit() && isDue(Moment.BEGIN, chance)) {
      strike(Moment.BEGIN, leader);
    } else if (entry.hasSeal() && isDue(Moment.SEAL, chance)) {
      strike(Moment.SEAL, leader);
    } else if (entry.getCoordinator().hasCommitSplit()) {
      if (step == Step.COMMITTED && isDue(Moment.RETIREMENT, 1)) {
        driver
            .after(simulation.between(Duration.ofMillis(2), Duration.ofSeconds(1)))
            .execute(() -> strike(Moment.RETIREMENT, leader));
      }
      if (isDue(Moment.COMMIT, chance)) {
        strike(Moment.COMMIT, leader);
      }
    }
  }

  private void duringDerive(SimulatedProcess server) throws IOException {
    if (isDue(Moment.DERIVE, 1.0 / (1 + cluster.servers().size()))) {
      if (simulation.chance(0.2)) {
        simulation.count("splits.derive-failed");
        throw new IOException("No space left on device");
      }
      strike(Moment.DERIVE, server);
    }
  }

  private boolean isDue(Moment moment, double chance) {
    return !faults.isStopped()
        && armed.contains(moment)
        && simulation.chance(chance)
        && armed.remove(moment);
  }

  /** Hits the server that takes the step, or another one, which may then miss the whole split. */
  private void strike(Moment moment, SimulatedProcess actor) {
    if (faults.isStopped()) {
      return;
    }
    Fault fault = faults.pick(List.of(Fault.values()));
    SimulatedProcess victim =
        simulation.chance(0.6) ? actor : faults.pick(cluster.servers()).process();
    simulation.count("splits.fault-at." + moment);
    simulation.trace(() -> "FAULT %s of %s at the split's %s".formatted(fault, victim, moment));
    Runnable injection =
        switch (fault) {
          case CRASH -> () -> faults.crash(victim);
          case PAUSE -> () -> faults.suspend(victim);
          case ISOLATION -> () -> isolate(victim.name(), faults.outage());
          case LEADER_CHANGE -> () -> deposeFromAllGroups(victim);
        };
    injection.run();
  }

  private void deposeFromAllGroups(SimulatedProcess server) {
    for (RaftGroupId group : raft.groups()) {
      if (raft.leader(group).equals(Optional.of(server))) {
        raft.depose(group, Uncommitted.RANDOM);
      }
    }
  }

  /** Cuts a machine off from the servers. Hosts still reach an isolated server. */
  private void isolate(String name, Duration duration) {
    for (SimulatedServer server : cluster.servers()) {
      if (!server.name().equals(name)) {
        faults.block(name, server.name(), duration);
        faults.block(server.name(), name, duration);
      }
    }
  }
}
