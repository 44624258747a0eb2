package io.curvefs.simulation;

import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.recovery.RecoveryScenario;
import io.curvefs.simulation.recovery.RecoveryScenario.Procedure;
import io.curvefs.simulation.recovery.RollbackScenario;
import io.curvefs.simulation.volumes.VolumeScenario;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The result of the scenario of one seed.
 *
 * @param violation null if all checks passed
 */
record SeedRun(
    long seed,
    long traceHash,
    long events,
    Duration simulated,
    SortedMap<String, Long> counters,
    @Nullable AssertionError violation) {
  static final String SEED_PROPERTY = "curvefs.simulation.seed";

  /** The multiples of this odd number run the procedures of {@link RecoveryScenario} in turn. */
  static final int RECOVERY_SEED_STEP = 7;

  /** The multiples of this number run {@link RollbackScenario}. */
  static final int ROLLBACK_SEED_STEP = 17;

  /** From this seed on, which is above the gate's others, a share runs {@link VolumeScenario}. */
  static final int FIRST_VOLUME_SEED = 110;

  static final int VOLUME_SEED_STEP = 11;

  /** Ends a run in which the driver itself waits for ever. */
  private static final Duration SIMULATED_MAX = Duration.ofHours(3);

  static SeedRun of(long seed) {
    return of(seed, null);
  }

  static SeedRun of(long seed, @Nullable Consumer<String> trace) {
    try (Simulation simulation = new Simulation(seed, trace)) {
      simulation
          .driver()
          .after(SIMULATED_MAX)
          .execute(() -> simulation.fail("no end in sight\n" + simulation.describeBlockedTasks()));
      AssertionError violation = null;
      try {
        simulation.run(() -> runScenario(simulation));
      } catch (AssertionError e) {
        violation = e;
      }
      return new SeedRun(
          seed,
          simulation.traceHash(),
          simulation.eventCount(),
          Duration.ofNanos(simulation.nanos()),
          new TreeMap<>(simulation.counters()),
          violation);
    }
  }

  private static void runScenario(Simulation simulation) throws Exception {
    String listed = System.getProperty(Workloads.PROPERTY, "");
    long seed = simulation.seed();
    boolean isVolumeSeed = seed >= FIRST_VOLUME_SEED && seed % VOLUME_SEED_STEP == 0;
    if (listed.equals("volumes") || (listed.isEmpty() && isVolumeSeed)) {
      new VolumeScenario(simulation).run();
    } else if (listed.equals("rollback") || (listed.isEmpty() && seed % ROLLBACK_SEED_STEP == 0)) {
      new RollbackScenario(simulation).run();
    } else if (listed.equals("recovery") || (listed.isEmpty() && seed % RECOVERY_SEED_STEP == 0)) {
      Procedure[] procedures = Procedure.values();
      new RecoveryScenario(simulation).run(procedures[Math.floorMod(seed, procedures.length)]);
    } else {
      new Scenario(simulation).run(Workloads::choose);
    }
  }

  /** Runs a seed and writes its trace to {@link #traceFile}. */
  static SeedRun traced(long seed) throws IOException {
    return traced(seed, traceFile(seed));
  }

  static SeedRun traced(long seed, Path file) throws IOException {
    Files.createDirectories(file.getParent());
    try (PrintWriter trace = new PrintWriter(Files.newBufferedWriter(file))) {
      return of(seed, trace::println);
    }
  }

  static Path traceFile(long seed) {
    return Path.of("target", "simulation", "seed-" + seed + ".log").toAbsolutePath();
  }

  /** Returns the violation with the command that replays it. The trace must have been written. */
  AssertionError report() {
    String workloads = System.getProperty(Workloads.PROPERTY, "");
    String command =
        "bin/test -pl simulation -Dtest=SimulationTest#replay -D%s=%d%s"
            .formatted(
                SEED_PROPERTY,
                seed,
                workloads.isEmpty() ? "" : " -D" + Workloads.PROPERTY + "=" + workloads);
    return new AssertionError(
        "replay with '%s'\nthe trace is in %s\n%s"
            .formatted(command, traceFile(seed), violation.getMessage()),
        violation.getCause());
  }
}
