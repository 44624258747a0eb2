package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Testbed.METASERVERS;
import static io.curvefs.e2e.consistency.Testbed.STORE;
import static io.curvefs.localcluster.LocalClusterArguments.line;

import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.testing.TestSeed;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The workload and faults of {@link ConsistencyTest}, with one host at a distant site. */
@Tag("long")
class DistantSiteConsistencyTest {
  private static final long SEED = TestSeed.get();
  private static final String FAR = "far";
  private static final String REPLICA = "replica";
  private static final List<MountConfig> MOUNTS =
      List.of(MountConfig.of("home"), MountConfig.of(FAR).with("site=oslo"));

  @Test
  @SuppressWarnings("try") // the replicator works in the background
  void a_host_100_ms_away_stays_consistent_on_a_replica_that_lags_and_is_killed() throws Exception {
    Network network =
        new DistantNetwork(FAR, Duration.ofMillis(100), line(METASERVERS, STORE, REPLICA));
    try (Testbed testbed = new Testbed(network);
        Run run = new Run(testbed, SEED, MOUNTS, Storage.BUCKET)) {
      testbed.addStore(REPLICA);
      addSite(testbed, run.fileSystem());
      try (LaggingReplicator replicator =
          new LaggingReplicator(testbed.endpoint(STORE), testbed.endpoint(REPLICA))) {
        Workload.start(run);
        awaitAbove(run, "curvefs.replica.misses", 0);
        awaitAbove(run, "curvefs.replica.bytes.received", 300_000);

        double errors = run.client(FAR).statistic("curvefs.replica.errors");
        Fault kill = Fault.kill(List.of(REPLICA));
        run.inject(kill);
        awaitAbove(run, "curvefs.replica.errors", errors);
        run.awaitProgress(Map.of());
        double bytes = run.client(FAR).statistic("curvefs.replica.bytes.received");
        run.repair(kill);
        awaitAbove(run, "curvefs.replica.bytes.received", bytes);

        Workload.finishFileRoles(
            run, new Schedule(SEED, run.hosts()).withoutPartitions(Testbed.METASERVERS));
      }
      run.assertConsistent();
      run.markPassed();
    }
  }

  private static void addSite(Testbed testbed, String fileSystem) {
    testbed
        .curvefs(
            line(
                List.of("site", "add", "oslo", "--fs", fileSystem),
                List.of("--replica", "s3://" + Cluster.BUCKET),
                List.of("--replica-endpoint", testbed.endpoint(REPLICA)),
                List.of("--replica-access-key", Cluster.ACCESS_KEY),
                List.of("--replica-secret-key", Cluster.SECRET_KEY),
                "--force")) // the replica is still empty
        .ok();
  }

  private static void awaitAbove(Run run, String metric, double value) throws InterruptedException {
    ClientHost far = run.client(FAR);
    run.awaitNone(
        "metrics not above " + value,
        history -> far.statistic(metric) > value ? List.of() : List.of(metric));
    run.report(metric + " is " + far.statistic(metric));
  }
}
