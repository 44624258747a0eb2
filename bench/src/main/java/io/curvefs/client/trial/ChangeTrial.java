package io.curvefs.client.trial;

import io.curvefs.client.bench.Crew;
import io.curvefs.client.installation.Children;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Makes random changes through all mounts concurrently, while files are defragmented and
 * metaservers and mounts are killed.
 */
final class ChangeTrial {
  private static final int KILL_PAUSE_MILLIS = 500;
  private static final long POLL_MILLIS = 100;

  private final Crew crew;
  private final List<Changer> changers = new ArrayList<>();
  private final Defragger defragger;

  ChangeTrial(
      long seed, TrialCluster cluster, List<TrialMount> mounts, Findings findings, Crew crew) {
    this.crew = crew;
    for (int i = 0; i < mounts.size(); i++) {
      changers.add(
          new Changer("own-" + i, List.of(mounts.get(i)), findings, new Random(seed(seed, i))));
    }
    // A single writer changes the shared files, alternating between the mounts.
    changers.add(new Changer("shared", mounts, findings, new Random(seed(seed, changers.size()))));
    defragger = new Defragger(cluster, findings, new Random(seed(seed, changers.size())));
  }

  private static long seed(long seed, int member) {
    return seed * 1_000 + member;
  }

  void begin() throws IOException {
    for (Changer changer : changers) {
      changer.begin();
    }
  }

  /** Kills processes while files are being changed. */
  interface Deaths {
    /**
     * Runs one killer thread's share.
     *
     * @param thread thread index, less than {@link Killers#THREADS}
     */
    void run(int thread) throws IOException;
  }

  void run(Killers killers, int kills, int seconds) throws IOException {
    run(seconds, thread -> killers.run(thread, kills, KILL_PAUSE_MILLIS));
  }

  /** Changes files until all kills are done, and for at least {@code seconds}. */
  void run(int seconds, Deaths deaths) throws IOException {
    long end = System.nanoTime() + seconds * 1_000_000_000L;
    AtomicInteger killing = new AtomicInteger(Killers.THREADS);
    crew.run(
        changers.size() + 1 + Killers.THREADS,
        member -> {
          int thread = member - changers.size() - 1;
          if (thread >= 0) {
            try {
              deaths.run(thread);
              while (System.nanoTime() - end < 0) {
                Children.pause(POLL_MILLIS);
              }
            } finally {
              killing.decrementAndGet();
            }
          } else {
            while (killing.get() > 0) {
              if (thread == -1) {
                defragger.run();
              } else {
                changers.get(member).change();
              }
            }
          }
        });
  }

  /** Verifies every file; may run concurrently with changes. */
  void compare() throws IOException {
    for (Changer changer : changers) {
      changer.compare();
    }
  }

  /** Verifies every file a final time through every mount. */
  void end() throws IOException {
    for (Changer changer : changers) {
      changer.end();
    }
  }
}
