package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Storage;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Programs keep running while the workers of their mounts are killed at random moments. */
class WorkerKillTest {
  private static final long SEED = TestSeed.get();
  private static final int KILLS = Integer.getInteger("curvefs.test.kills", 200);

  private static final List<MountConfig> TWO_HOSTS =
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

  private static Testbed testbed;

  @BeforeAll
  static void start() throws IOException {
    testbed = new Testbed(new LoopbackNetwork(), Testbed.METASERVERS.subList(0, 1));
  }

  @AfterAll
  static void stop() {
    if (testbed != null) {
      testbed.close();
    }
  }

  @Test
  void a_few_kills() throws Exception {
    execute(Storage.CHOSEN, List.of(MountConfig.of("a")), 2);
  }

  @Test
  @Tag("long")
  void many_kills_on_a_bucket() throws Exception {
    assertSomeWriterFailed(execute(Storage.BUCKET, TWO_HOSTS, KILLS));
  }

  /** One host, because others see a closed file only after its upload. */
  @Test
  @Tag("long")
  void many_kills_with_writeback() throws Exception {
    List<MountConfig> mounts = List.of(MountConfig.of("a").with("writeback"));
    assertSomeWriterFailed(execute(Storage.BUCKET, mounts, KILLS));
  }

  @Test
  @Tag("long")
  void many_kills_on_a_volume() throws Exception {
    assertSomeWriterFailed(execute(Storage.VOLUME, TWO_HOSTS, KILLS));
  }

  private static void assertSomeWriterFailed(History history) {
    assertThat(history.errors()).as("seed %d: kills that hit unflushed data", SEED).isNotEmpty();
  }

  private static History execute(Storage storage, List<MountConfig> mounts, int kills)
      throws Exception {
    SplittableRandom random = new SplittableRandom(SEED);
    try (Run run = new Run(testbed, SEED, mounts, storage)) {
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
