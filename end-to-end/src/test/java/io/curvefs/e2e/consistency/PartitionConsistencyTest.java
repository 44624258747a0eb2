package io.curvefs.e2e.consistency;

import io.curvefs.testing.TestSeed;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The full run: each process in its own network namespace, with partitions. */
@Tag("long")
class PartitionConsistencyTest {
  /**
   * Replaces the tests' C1-only flag. For this many cores the launcher selects G1 and all of C2.
   */
  private static final List<String> LARGE_HOST =
      List.of("CURVEFS_JAVA_FLAGS=-XX:ActiveProcessorCount=16");

  static LongStream seeds() {
    long first = TestSeed.get();
    return LongStream.range(first, first + Long.getLong("curvefs.test.seeds", 3));
  }

  @ParameterizedTest(name = "seed {0}")
  @MethodSource("seeds")
  void mounts_stay_consistent_through_partitions_pauses_and_kills(long seed) throws Exception {
    List<String> environment = seed % 3 == 0 ? LARGE_HOST : List.of();
    try (Testbed testbed = new Testbed(new NamespaceNetwork(), Testbed.METASERVERS, environment);
        Run run = new Run(testbed, seed, Workload.MOUNTS)) {
      Workload.execute(run, new Schedule(seed, run.hosts()).withPartitions());
      run.assertConsistent();
      run.markPassed();
    }
  }
}
