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
 * Ends the lives of processes of one kind, most of them at a point of the way of blocks, and those
 * first at which the fewest have died; brings them back, and after each death looks at the space
 * and compares files. One thread.
 */
final class Killer {
  /** At whatever moment, by SIGKILL. */
  private static final int PERCENT_SUDDEN = 15;

  /** How long points are waited for: the rarest, then all. On a full volume files wait for room. */
  private static final int PATIENCE_MILLIS = 5_000;

  private static final int POLL_MILLIS = 20;

  private final FaultPoint.Role role;
  private final List<? extends Mortal> mortals;

  /** Whom to kill at whatever moment. */
  private final Supplier<Mortal> victims;

  private final SpaceChecks checks;
  private final Comparison contents;
  private final Findings findings;
  private final Random random;

  /** Compares files with what they must hold. */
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
   * Kills so often.
   *
   * @param pauseMillis between kills, at most
   */
  void run(int kills, int pauseMillis) throws IOException {
    for (int left = kills; left > 0; ) {
      Children.pause(random.nextInt(pauseMillis));
      left -= kill(left);
    }
  }

  /** Kills at the rarest points only, as often as they are reached. */
  void lurk(BooleanSupplier going) throws IOException {
    while (going.getAsBoolean()) {
      dieAt(findings.rarest(role), mortals);
    }
  }

  /** Returns how many have died: most often one. */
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

  /** All are brought back before the space is looked at: two metaservers less are too few. */
  private void bury(Map<Mortal, Optional<FaultPoint>> dead) throws IOException {
    long died = System.nanoTime();
    for (Mortal one : dead.keySet()) {
      one.die(); // unless it has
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
