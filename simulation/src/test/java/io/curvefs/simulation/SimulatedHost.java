package io.curvefs.simulation;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A machine that mounts the file system and runs the actors of all workloads. */
public final class SimulatedHost extends Machine {
  private static final Duration THINK_TIME_MIN = Duration.ofMillis(1);
  private static final int HEALTHY_STEPS = 3;

  private final Scenario scenario;
  private final List<Workload> workloads;
  private final MetaOptions options;
  private final Duration thinkTimeMax;
  private @Nullable SimulatedMount mount;
  private @Nullable JournalDisk disk;
  private int runningActors;

  SimulatedHost(Scenario scenario, String name, List<Workload> workloads) {
    super(scenario.simulation(), name);
    this.scenario = scenario;
    this.workloads = workloads;
    options =
        SimulatedMount.options(
            simulation.chance(0.8), Duration.ofSeconds(simulation.chance(0.5) ? 15 : 60));
    thinkTimeMax = simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(8));
    disk = scenario.journals().diskForNewHost();
  }

  /** Returns the disk of the journal, or null without write-back. */
  @Nullable JournalDisk disk() {
    return disk;
  }

  /** Sets the disk that the next process uses. */
  void setDisk(JournalDisk replacement) {
    disk = replacement;
  }

  /** Returns the mount, unless the host is down or still connecting. */
  public Optional<SimulatedMount> mount() {
    return Optional.ofNullable(mount);
  }

  @Override
  protected void boot(SimulatedProcess started) throws IOException {
    started.onKill(() -> mount = null);
    boolean mustSucceed = scenario.isHealthy();
    try {
      SimulatedMount connected =
          SimulatedMount.connect(scenario.cluster(), Scenario.FILE_SYSTEM, started, options);
      if (disk != null) {
        scenario.openJournal(connected, disk);
      }
      mount = connected;
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      crash(Duration.ofSeconds(1));
    }
    runningActors = 0;
    for (Workload workload : workloads) {
      for (Workload.Actor actor : workload.actors(mount)) {
        runningActors++;
        started.spawn(() -> run(actor, started));
      }
    }
  }

  private void run(Workload.Actor actor, SimulatedProcess process) throws Exception {
    int healthySteps = 0;
    while (healthySteps < HEALTHY_STEPS) {
      process.pause(simulation.between(THINK_TIME_MIN, thinkTimeMax));
      if (scenario.isHealthy()) {
        healthySteps++;
      } else if (!scenario.hasFaults()) {
        process.pause(Duration.ofSeconds(3)); // steps during the recovery find little
      }
      actor.step();
      simulation.count("steps");
    }
    runningActors--;
  }

  boolean hasFinished() {
    return mount != null && runningActors == 0;
  }

  void unmount() {
    SimulatedProcess process = process();
    process.spawn(
        () -> {
          mount.meta().close();
          process.kill();
        });
  }
}
