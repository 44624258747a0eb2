package io.curvefs.client.trial;

import io.curvefs.client.installation.Children;
import io.curvefs.fault.FaultPoint;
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
 */
final class Killer {
  /** Percentage of kills done with SIGKILL at an arbitrary moment. */
  private static final int PERCENT_SUDDEN = 15;

  /**
   * How long to wait for a crash point to trigger, first for the least hit ones, then for any. On a
   * full volume, writes block waiting for space.
   */
  private static final int PATIENCE_MILLIS = 5_000;

  private static final int POLL_MILLIS = 20;

  private final FaultPoint.Role role;
  private final List<? extends Mortal> mortals;

  /** Selects the process to kill with SIGKILL. */
  private final Supplier<Mortal> victims;

  private final SpaceChecks checks;
  private final Comparison contents;
  private final Findings findings;
  private final Random random;

  /** Compares files with their expected contents. */
  @FunctionalInterface
  interface Comparison {
    void run() throws IOException;
  }

  Killer(
      FaultPoint.Role role,
      List<? extends Mortal> mortals,
      Supplier<Mortal> victims,
      SpaceChecks checks,
      Comparison contents,
      Findings findings,
      Random random) {
    this.role = role;
    this.mortals = mortals;
    this.victims = victims;
    this.checks = checks;
    this.contents = contents;
    this.findings = findings;
    this.random = random;
  }

  /**
   * Performs {@code kills} kills.
   *
   * @param pauseMillis maximum pause between kills
   */
  void run(int kills, int pauseMillis) throws IOException {
    for (int left = kills; left > 0; ) {
      Children.pause(random.nextInt(pauseMillis));
      left -= kill(left);
    }
  }

  /** Keeps the least hit crash points armed while {@code going} is true, and handles each crash. */
  void lurk(BooleanSupplier going) throws IOException {
    while (going.getAsBoolean()) {
      dieAt(findings.rarest(role), mortals);
    }
  }

  /** Returns the number of processes that died, usually one. */
  private int kill(int max) throws IOException {
    if (random.nextInt(100) >= PERCENT_SUDDEN) {
      List<Mortal> chosen = new ArrayList<>(mortals);
      Collections.shuffle(chosen, random);
      chosen = chosen.subList(0, Math.min(max, chosen.size()));
      for (List<FaultPoint> points : List.of(findings.rarest(role), FaultPoint.of(role))) {
        int dead = dieAt(points, chosen);
        if (dead > 0) {
          return dead;
        }
      }
    }
    bury(Map.of(victims.get(), Optional.empty()));
    return 1;
  }

  private int dieAt(List<FaultPoint> points, List<? extends Mortal> chosen) throws IOException {
    for (Mortal one : chosen) {
      one.wish().begin(points);
    }
    long until = System.nanoTime() + PATIENCE_MILLIS * 1_000_000L;
    while (chosen.stream().allMatch(Mortal::isAlive) && System.nanoTime() - until < 0) {
      Children.pause(POLL_MILLIS);
    }
    Map<Mortal, Optional<FaultPoint>> dead = new LinkedHashMap<>();
    for (Mortal one : chosen) {
      Optional<FaultPoint> at = one.wish().end();
      if (at.isPresent()) {
        dead.put(one, at);
      } else if (!one.isAlive()) {
        throw new IOException(one.name() + " died without being killed: --keep preserves its log");
      }
    }
    bury(dead);
    return dead.size();
  }

  /**
   * Restarts all dead processes before running fsck, because there is no quorum with two
   * metaservers down.
   */
  private void bury(Map<Mortal, Optional<FaultPoint>> dead) throws IOException {
    long died = System.nanoTime();
    for (Mortal one : dead.keySet()) {
      one.die(); // no-op if already dead
      one.live();
    }
    double downSeconds = (System.nanoTime() - died) / 1e9;
    for (Map.Entry<Mortal, Optional<FaultPoint>> each : dead.entrySet()) {
      findings.died(role, each.getValue());
      String death =
          "kill %d, of %s%s"
              .formatted(
                  findings.kills(),
                  each.getKey().name(),
                  each.getValue().map(point -> " at " + point).orElse(""));
      findings.say("%s: back after %.1f s".formatted(death, downSeconds));
      checks.fsck("after " + death);
    }
    if (!dead.isEmpty()) {
      contents.run();
    }
  }
}
