package io.curvefs.simulation;

import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.time.Duration;

/** A simulated computer, which runs one process at a time. Its clock outlasts a restart. */
public abstract class Machine {
  /** The tolerance of an ordinary oscillator. */
  private static final int DRIFT_PPM_MAX = 100;

  final Simulation simulation;
  private final String name;
  private final int driftPpm;
  private Duration wallClockOffset = Duration.ZERO;
  private SimulatedProcess process;

  protected Machine(Simulation simulation, String name) {
    this.simulation = simulation;
    this.name = name;
    driftPpm = simulation.random().nextInt(-DRIFT_PPM_MAX, DRIFT_PPM_MAX + 1);
    process = simulation.newProcess(name);
    process.kill();
  }

  /** Runs in each new process. */
  protected abstract void boot(SimulatedProcess started) throws Exception;

  public String name() {
    return name;
  }

  /** Returns the latest process, which may be dead. */
  public SimulatedProcess process() {
    return process;
  }

  /** Starts a new process, unless one is running. */
  public void start() {
    if (!process.isAlive()) {
      simulation.trace(() -> name + " starts");
      SimulatedProcess started = simulation.newProcess(name, driftPpm);
      process = started;
      started.setWallClockOffset(wallClockOffset);
      started.spawn(() -> boot(started));
    }
  }

  /** Kills the process and starts another one later. Does not return to a task of that process. */
  public void crash(Duration downtime) {
    simulation.trace(() -> name + " crashes for " + downtime);
    SimulatedProcess crashed = process;
    simulation.driver().after(downtime).execute(() -> restart(crashed));
    crashed.kill();
  }

  /** Kills the process, and cancels any restart. */
  public void stop() {
    simulation.trace(() -> name + " stops");
    process.kill();
    process = simulation.newProcess(name);
    process.kill();
  }

  /**
   * Does nothing if the machine was started meanwhile, because it may have been shut down since.
   */
  private void restart(SimulatedProcess crashed) {
    if (process.equals(crashed)) {
      start();
    }
  }

  public void setWallClockOffset(Duration offset) {
    wallClockOffset = offset;
    process.setWallClockOffset(offset);
  }
}
