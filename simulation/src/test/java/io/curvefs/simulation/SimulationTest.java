package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.simulation.FaultInjector.Fault;
import io.curvefs.simulation.recovery.RecoveryScenario.Procedure;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/** Runs the scenario for fixed seeds, for new seeds, or for one seed with its trace. */
class SimulationTest {
  private static final int FIXED_SEEDS = Fault.values().length;

  private static final List<String> WORKLOAD_COUNTERS =
      List.of(
          "markers.created",
          "gc.sweep",
          "replicas.compared",
          "names.move",
          "lifecycle.restore",
          "lookups.leased",
          "locks.delegated",
          "settings.confirmed",
          "checkpoints.read-pending",
          "checkpoints.rotated-early",
          "pagecache.sendfile",
          "pagecache.follower",
          "pagecache.unmapped",
          "pagecache.read-after-sync",
          "pagecache.sendfile-after-sync",
          "pagecache.mapping-after-sync",
          "pagecache.changed-by-holder",
          "appends.read",
          "writers.checked",
          "writers.log-checked",
          "writers.restored",
          "writers.mapped",
          "rewrites.checked",
          "checkpoints.overwritten",
          "checkpoints.held",
          "early-reads.checked",
          "shared-cache.block-read",
          "shared-cache.block-missed",
          "shared-cache.flushed",
          "shared-cache.outage",
          "journal.recovered",
          "journal.host-lost");

  private static final int VOLUME_SEEDS_MAX = 10;
  private static final List<String> VOLUME_COUNTERS =
      List.of("volumes.late-write", "volumes.read-exact", "volumes.cache-hit");

  @Test
  void one_seed_causes_no_violation() throws IOException {
    SeedSeries series = new SeedSeries();
    series.run(TestSeed.get());
    series.finish();
  }

  @Test
  @Tag("extended")
  void fixed_seeds_exercise_every_fault_without_a_violation() throws IOException {
    SeedSeries series = new SeedSeries();
    series.runTwoAtOnce(LongStream.rangeClosed(1, FIXED_SEEDS));
    // Any change to a protocol changes what a seed does. The rarest events need journals.
    long[] more =
        LongStream.range(2L * FIXED_SEEDS, SeedRun.FIRST_VOLUME_SEED)
            .filter(Journals::areUsedBy)
            .filter(seed -> seed % SeedRun.RECOVERY_SEED_STEP != 0)
            .filter(seed -> seed % SeedRun.ROLLBACK_SEED_STEP != 0)
            .toArray();
    for (int i = 0;
        i < more.length && !series.counters().keySet().containsAll(WORKLOAD_COUNTERS);
        i += 2) {
      series.runTwoAtOnce(Arrays.stream(more).skip(i).limit(2));
    }
    series.runTwoAtOnce(
        LongStream.of(
            3L * SeedRun.RECOVERY_SEED_STEP,
            4L * SeedRun.RECOVERY_SEED_STEP,
            SeedRun.ROLLBACK_SEED_STEP));
    for (int i = 0;
        i < VOLUME_SEEDS_MAX && !series.counters().keySet().containsAll(VOLUME_COUNTERS);
        i += 2) {
      series.runTwoAtOnce(
          LongStream.of(i, i + 1)
              .map(n -> SeedRun.FIRST_VOLUME_SEED + n * SeedRun.VOLUME_SEED_STEP));
    }
    series.finish();

    for (Procedure procedure : Procedure.values()) {
      assertThat(series.counters()).containsKey("recovery." + procedure);
    }
    for (Fault fault : Fault.values()) {
      assertThat(series.counters()).containsKey("fault." + fault);
    }
    assertThat(series.counters())
        .containsKeys("network.lost", "network.late", "network.repeated", "network.partitioned")
        .containsKeys("store.PUT", "store.DELETE", "store.error", "raft.elections")
        .containsKeys(WORKLOAD_COUNTERS.toArray(String[]::new))
        .containsKeys("splits.done", "splits.of-a-child", "splits.refused-on-volumes")
        .containsKeys("rollback.restore", "rollback.recover")
        .containsKeys(VOLUME_COUNTERS.toArray(String[]::new));
  }

  @Test
  @Tag("long")
  void new_seeds_cause_no_violation() throws IOException {
    Duration duration = Duration.ofSeconds(Long.getLong("curvefs.simulation.seconds", 20 * 60));
    long seed = Long.getLong(SeedRun.SEED_PROPERTY, Instant.now().getEpochSecond() * 1000);
    System.out.println("the first seed is " + seed);
    SeedSeries series = new SeedSeries();
    long reportedMinutes = 0;
    while (series.elapsed().compareTo(duration) < 0) {
      series.run(seed++);
      if (series.elapsed().toMinutes() > reportedMinutes) {
        reportedMinutes = series.elapsed().toMinutes();
        System.out.println(series.progress());
      }
    }
    series.finish();
  }

  @Test
  @EnabledIfSystemProperty(named = SeedRun.SEED_PROPERTY, matches = ".+")
  void replay() throws IOException {
    SeedRun run = SeedRun.traced(Long.getLong(SeedRun.SEED_PROPERTY));
    System.out.println(run + "\ntrace: " + SeedRun.traceFile(run.seed()));
    if (run.violation() != null) {
      throw run.report();
    }
  }
}
