package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.tools.bench.ParallelRunner;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Makes random changes through all mounts concurrently, while files are defragmented and
 * metaservers and mounts are killed.
 */
final class RandomChangeCrashScenario {
  private static final int KILL_PAUSE_MILLIS = 500;
  private static final long POLL_MILLIS = 100;

  private final ParallelRunner workers;
  private final List<RandomFileMutator> mutators = new ArrayList<>();
  private final CrashTestDefragRunner defragger;

  RandomChangeCrashScenario(
      long seed,
      CrashTestCluster cluster,
      List<CrashTestMount> mounts,
      CrashTestCounters findings,
      ParallelRunner workers) {
    this.workers = workers;
    for (int i = 0; i < mounts.size(); i++) {
      mutators.add(
          new RandomFileMutator(
              "own-" + i, List.of(mounts.get(i)), findings, new Random(seed(seed, i))));
    }
    // A single writer changes the shared files, alternating between the mounts.
    mutators.add(
        new RandomFileMutator("shared", mounts, findings, new Random(seed(seed, mutators.size()))));
    defragger =
        new CrashTestDefragRunner(cluster, findings, new Random(seed(seed, mutators.size())));
  }

  private static long seed(long seed, int member) {
    return seed * 1_000 + member;
  }

  void setUp() throws IOException {
    for (RandomFileMutator changer : mutators) {
      changer.setUp();
    }
  }

  void run(CrashInjector killers, int kills, int seconds) throws IOException {
    run(seconds, thread -> killers.run(thread, kills, KILL_PAUSE_MILLIS));
  }

  /**
   * Changes files until all kills are done, and for at least {@code seconds}.
   *
   * @param killTask runs on each of the {@link CrashInjector#THREADS} killer threads
   */
  void run(int seconds, ParallelRunner.WorkerTask killTask) throws IOException {
    long end = System.nanoTime() + seconds * 1_000_000_000L;
    AtomicInteger killing = new AtomicInteger(CrashInjector.THREADS);
    workers.run(
        mutators.size() + 1 + CrashInjector.THREADS,
        member -> {
          int thread = member - mutators.size() - 1;
          if (thread >= 0) {
            try {
              killTask.run(thread);
              while (System.nanoTime() - end < 0) {
                ProcessExitWaiter.pause(POLL_MILLIS);
              }
            } finally {
              killing.decrementAndGet();
            }
          } else {
            while (killing.get() > 0) {
              if (thread == -1) {
                defragger.run();
              } else {
                mutators.get(member).change();
              }
            }
          }
        });
  }

  /** Verifies every file; may run concurrently with changes. */
  void verify() throws IOException {
    for (RandomFileMutator changer : mutators) {
      changer.verify();
    }
  }

  /** Verifies every file a final time through every mount. */
  void verifyFinalState() throws IOException {
    for (RandomFileMutator changer : mutators) {
      changer.verifyFinalState();
    }
  }
}
