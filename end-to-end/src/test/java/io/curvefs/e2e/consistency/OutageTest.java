package io.curvefs.e2e.consistency;

import static io.curvefs.e2e.consistency.Testbed.METASERVERS;
import static io.curvefs.e2e.consistency.Testbed.STORE;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.OnBuckets;
import io.curvefs.e2e.fixture.Shell;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** With default options a training job waits through long outages, as on a hard NFS mount. */
@Tag("long")
@OnBuckets("stops the object store")
class OutageTest {
  private static final Duration OUTAGE =
      Duration.ofSeconds(Long.getLong("curvefs.test.outage-seconds", 300));
  private static final String JOB = "job";
  private static final String OTHER = "other";
  private static final List<String> ROLES =
      List.of("dataset-reader", "logger", "lock-holder", "checkpointer");
  private static final int LOCK_IS_HELD = 75;

  @Test
  void a_job_survives_outages_of_the_metaservers_and_of_the_store() throws Exception {
    try (Testbed testbed = new Testbed(new NamespaceNetwork());
        Run run = new Run(testbed, 1, List.of(MountConfig.of(JOB), MountConfig.of(OTHER)))) {
      run.mount();
      run.workers().run(run.client(OTHER), "dataset-writer");
      run.client(JOB).work(ROLES);
      run.awaitProgress(Map.of("read", 5, "sync", 5));

      outage(run, METASERVERS, ROLES);
      // Small writes continue whenever the metaservers can reach the store.
      outage(run, List.of(STORE), List.of("dataset-reader", "checkpointer"));

      assertThat(tryLock(run.client(OTHER))).as("the job holds its lock").isEqualTo(LOCK_IS_HELD);
      run.workers().stop();
      assertThat(checksums(run.client(OTHER)))
          .contains("rename/job", "logs/job", "locks/held")
          .isEqualTo(checksums(run.client(JOB)));
      run.audit(ClientHost::kill);
      run.assertConsistent();
      assertThat(run.workers().history().errors()).isEmpty();
      run.markPassed();
    }
  }

  /**
   * The servers are down for the first half, so connections are refused. For the second half they
   * run but the job's packets are dropped, so metaservers expire its session.
   */
  private static void outage(Run run, List<String> servers, List<String> waitingRoles)
      throws InterruptedException {
    Fault down = Fault.kill(servers);
    Fault unreachable = Fault.partition(List.of(JOB), servers);
    long start = System.nanoTime();
    run.inject(down);
    Thread.sleep(OUTAGE.toMillis() / 2);
    run.inject(unreachable);
    run.repair(down);
    Thread.sleep(OUTAGE.toMillis() / 2);
    run.repair(unreachable);
    run.awaitProgress(Map.of());

    List<String> waited =
        run.workers()
            .history()
            .all()
            .filter(one -> one.end() > start && one.succeeded() && one.lasted(OUTAGE.dividedBy(2)))
            .map(Operation::process)
            .toList();
    assertThat(waitingRoles)
        .as("each role waited for %s, then succeeded", servers)
        .allMatch(role -> waited.stream().anyMatch(process -> process.contains(role)));
  }

  private static int tryLock(ClientHost host) {
    return Shell.run(
            "flock", "-n", "-E", LOCK_IS_HELD, host.mountPoint().resolve("locks/held"), "true")
        .exit();
  }

  private static String checksums(ClientHost host) {
    return Shell.bash(host.mountPoint(), "find rename logs locks -type f | sort | xargs sha256sum");
  }
}
