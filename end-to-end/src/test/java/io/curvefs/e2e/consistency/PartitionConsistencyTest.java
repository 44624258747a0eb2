package io.curvefs.e2e.consistency;

import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The full run: each process in its own network namespace, with partitions. */
@Tag("long")
class PartitionConsistencyTest {
  private static Testbed testbed;

  @BeforeAll
  static void start() throws IOException {
    testbed = new Testbed(new NamespaceNetwork());
  }

  @AfterAll
  static void stop() {
    if (testbed != null) {
      testbed.close();
    }
  }

  static LongStream seeds() {
    long first = TestSeed.get();
    return LongStream.range(first, first + Long.getLong("curvefs.test.seeds", 10));
  }

  @ParameterizedTest(name = "seed {0}")
  @MethodSource("seeds")
  void mounts_stay_consistent_through_partitions_pauses_and_kills(long seed) throws Exception {
    try (Run run = new Run(testbed, seed, Workload.MOUNTS)) {
      Workload.execute(run, new Schedule(seed, run.hosts()).withPartitions());
      run.assertConsistent();
      run.markPassed();
    }
  }
}
