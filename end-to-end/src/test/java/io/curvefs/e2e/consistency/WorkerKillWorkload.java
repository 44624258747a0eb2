package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Storage;
import io.curvefs.testing.TestSeed;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/**
 * Kills the workers of mounts at random moments and checks what their programs saw. Each long
 * configuration has its own test class, so that they run in parallel.
 */
final class WorkerKillWorkload {
  private static final long SEED = TestSeed.get();
  private static final int KILLS = Integer.getInteger("curvefs.test.kills", 40);

  static final List<MountConfig> TWO_HOSTS =
      List.of(MountConfig.of("a"), MountConfig.of("b").inOwnPidNamespace());

  private static final List<String> ROLES =
      List.of(
          "publisher",
          "follower",
          "reader",
          "slow-writer",
          "reopening-logger",
          "reopening-positioned-logger",
          "flock",
          "fcntl",
          "busy-namer");

  private WorkerKillWorkload() {}

  /** Kills often enough that some kill must hit unflushed data. */
  static void executeManyKills(Storage storage, List<MountConfig> mounts) throws Exception {
    History history = execute(storage, mounts, KILLS);
    assertThat(history.errors()).as("seed %d: kills that hit unflushed data", SEED).isNotEmpty();
  }

  static History execute(Storage storage, List<MountConfig> mounts, int kills) throws Exception {
    SplittableRandom random = new SplittableRandom(SEED);
    try (Testbed testbed = new Testbed(new LoopbackNetwork(), Testbed.METASERVERS.subList(0, 1));
        Run run = new Run(testbed, SEED, mounts, storage)) {
      run.mount();
      run.hosts().forEach(host -> run.client(host).work(ROLES));
      run.awaitProgress(Map.of());
      for (int left = kills; left > 0; left--) {
        ClientHost host = run.client(run.hosts().get(random.nextInt(mounts.size())));
        Thread.sleep(random.nextInt(1500));
        host.killMountWorker();
        if (left > 1 && random.nextInt(6) == 0) { // also during the recovery
          Thread.sleep(random.nextInt(2500));
          host.killMountWorker();
          left--;
        }
        host.awaitServing();
      }
      run.awaitProgress(Map.of("read", kills, "sync", kills, "update", kills, "cycle", kills));
      run.workers().stop();
      run.audit(ClientHost::unmount);
      run.assertConsistent();
      run.fsck(storage == Storage.BUCKET ? List.of("--read") : List.of());
      run.markPassed();
      return run.workers().history();
    }
  }
}
