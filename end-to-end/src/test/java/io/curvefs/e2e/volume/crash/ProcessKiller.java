package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.fault.CrashPoint;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Kills and restarts processes of one role, mostly at crash points in the block life cycle,
 * preferring the points that have triggered least often. After each kill it runs fsck and verifies
 * files. Single-threaded.
 *
 * @param victims selects the process to kill with SIGKILL
 */
record ProcessKiller(
    CrashPoint.ProcessRole role,
    List<? extends KillableProcess> processes,
    Supplier<KillableProcess> victims,
    BlockAccountingChecker checks,
    ContentVerifier verifier,
    CrashTestCounters findings,
    Random random) {
  /** Percentage of kills done with SIGKILL at an arbitrary moment. */
  private static final int PERCENT_SIGKILL = 15;

  /**
   * How long to wait for a crash point to trigger, first for the least hit ones, then for any. On a
   * full volume, writes block waiting for space.
   */
  private static final int CRASH_WAIT_MILLIS = 5_000;

  private static final int POLL_MILLIS = 20;

  /** Compares files with their expected contents. */
  @FunctionalInterface
  interface ContentVerifier {
    void run() throws IOException;
  }

  /** Pauses for up to {@code pauseMillis} before each kill. */
  void run(int kills, int pauseMillis) throws IOException {
    for (int left = kills; left > 0; ) {
      ProcessExitWaiter.pause(random.nextInt(pauseMillis));
      left -= kill(left);
    }
  }

  /**
   * Keeps the least hit crash points armed while {@code keepRunning} is true, and handles each
   * crash.
   */
  void crashWhile(BooleanSupplier keepRunning) throws IOException {
    while (keepRunning.getAsBoolean()) {
      crashAt(findings.leastHitPoints(role), processes);
    }
  }

  /** Returns the number of processes that died, usually one. */
  private int kill(int max) throws IOException {
    if (random.nextInt(100) >= PERCENT_SIGKILL) {
      List<KillableProcess> chosen = new ArrayList<>(processes);
      Collections.shuffle(chosen, random);
      chosen = chosen.subList(0, Math.min(max, chosen.size()));
      for (List<CrashPoint> points : List.of(findings.leastHitPoints(role), CrashPoint.of(role))) {
        int dead = crashAt(points, chosen);
        if (dead > 0) {
          return dead;
        }
      }
    }
    restartAndVerify(Map.of(victims.get(), Optional.empty()));
    return 1;
  }

  private int crashAt(List<CrashPoint> points, List<? extends KillableProcess> chosen)
      throws IOException {
    for (KillableProcess one : chosen) {
      one.wish().arm(points);
    }
    long until = System.nanoTime() + CRASH_WAIT_MILLIS * 1_000_000L;
    while (chosen.stream().allMatch(KillableProcess::isAlive) && System.nanoTime() - until < 0) {
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
    Map<KillableProcess, Optional<CrashPoint>> dead = new LinkedHashMap<>();
    for (KillableProcess one : chosen) {
      Optional<CrashPoint> at = one.wish().disarm();
      if (at.isPresent()) {
        dead.put(one, at);
      } else if (!one.isAlive()) {
        throw new IOException(one.name() + " died without being killed: --keep preserves its log");
      }
    }
    restartAndVerify(dead);
    return dead.size();
  }

  /**
   * Restarts all dead processes before running fsck, because there is no quorum with two
   * metaservers down.
   */
  private void restartAndVerify(Map<KillableProcess, Optional<CrashPoint>> dead)
      throws IOException {
    long died = System.nanoTime();
    for (KillableProcess one : dead.keySet()) {
      one.kill(); // no-op if already dead
      one.restart();
    }
    double downSeconds = (System.nanoTime() - died) / 1e9;
    for (Map.Entry<KillableProcess, Optional<CrashPoint>> each : dead.entrySet()) {
      findings.recordDeath(role, each.getValue());
      String death =
          "kill %d, of %s%s"
              .formatted(
                  findings.kills(),
                  each.getKey().name(),
                  each.getValue().map(point -> " at " + point).orElse(""));
      findings.log("%s: back after %.1f s".formatted(death, downSeconds));
      checks.fsck("after " + death);
    }
    if (!dead.isEmpty()) {
      verifier.run();
    }
  }
}
