package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Violation.Kind.BROKEN_LOCK;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_OPEN_FILE;
import static io.curvefs.e2e.consistency.Violation.Kind.STALE_READ;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Faults on loopback. {@link PartitionConsistencyTest} adds partitions. */
@Tag("extended")
class ConsistencyTest {
  private static final long SEED = TestSeed.get();

  private static final List<String> METASERVERS =
      Testbed.HAS_ONE_CPU ? Testbed.METASERVERS.subList(0, 1) : Testbed.METASERVERS;

  private static Testbed testbed;

  @BeforeAll
  static void start() throws IOException {
    testbed = new Testbed(new LoopbackNetwork(), METASERVERS);
  }

  @AfterAll
  static void stop() {
    if (testbed != null) {
      testbed.close();
    }
  }

  @Test
  void files_logs_and_locks_stay_consistent_through_pauses_and_kills() throws Exception {
    try (Run run = new Run(testbed, SEED, Workload.MOUNTS)) {
      Workload.executeFileRoles(
          run, new Schedule(SEED, run.hosts()).withoutPartitions(METASERVERS));
      run.assertConsistent();
      run.markPassed();
    }
  }

  @Test
  @Tag("long")
  void mounts_stay_consistent_through_pauses_and_kills() throws Exception {
    try (Run run = new Run(testbed, SEED, Workload.MOUNTS)) {
      Workload.execute(run, new Schedule(SEED, run.hosts()).withoutPartitions(METASERVERS));
      run.assertConsistent();
      run.markPassed();
    }
  }

  @Test
  @Tag("long")
  void options_that_weaken_consistency_cause_violations() throws Exception {
    String options = "local_locks,open_cache=60";
    List<MountConfig> mounts =
        List.of(MountConfig.of("a").with(options), MountConfig.of("b").with(options));
    try (Run run = new Run(testbed, SEED, mounts)) {
      Workload.start(run);
      run.awaitViolations(STALE_READ, STALE_OPEN_FILE, BROKEN_LOCK);
      run.workers().stop();
      assertThat(run.check())
          .extracting(Violation::kind)
          .as("seed %d", SEED)
          .contains(STALE_READ, STALE_OPEN_FILE, BROKEN_LOCK);
      run.markPassed();
    }
  }
}
