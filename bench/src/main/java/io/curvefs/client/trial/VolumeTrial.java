package io.curvefs.client.trial;

import io.curvefs.client.bench.Crew;
import io.curvefs.client.installation.Installation;
import io.curvefs.client.installation.Trees;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/**
 * The volume crash test: fills the volume, changes files while processes are killed, and truncates
 * a large sparse file, on two mounts. Single use.
 */
public final class VolumeTrial {
  /** Timeout for each command run in the installation. */
  public static final Duration COMMAND_MAX = Duration.ofMinutes(10);

  private static final int PERCENT_KILLS_IN_FILLS = 30;

  /** Percentage of files deleted from a full volume to make space for the random changes. */
  private static final int PERCENT_ROOM = 15;

  private static final int ROUNDS_UNTIL_EMPTIED = 10;

  /**
   * Raft groups return block groups that have been empty for 30 s; this leaves time to hit the
   * crash points on that path.
   */
  private static final int QUIET_MILLIS = 90_000;

  private final TrialOptions options;
  private final Installation installation;
  private final Findings findings;

  /**
   * Creates the test.
   *
   * @param installation an installation with no processes started yet; the caller retains ownership
   */
  public VolumeTrial(TrialOptions options, Installation installation) {
    this.options = options;
    this.installation = installation;
    this.findings = new Findings(installation::say);
  }

  /** Runs all scenarios once. */
  public TrialReport run() throws IOException {
    findings.say("starting three metaservers and two mounts");
    TrialCluster cluster = new TrialCluster(installation);
    cluster.start(options.volumeMib());
    Crew crew = installation.own(new Crew());
    List<TrialMount> mounts = List.of(cluster.mount("1"), cluster.mount("2"));
    TrialMount mount = mounts.get(0);
    SpaceChecks checks = new SpaceChecks(cluster, findings);
    FillTrial fills = new FillTrial(options, cluster, mounts, checks, findings, crew);
    ChangeTrial changes = new ChangeTrial(options.seed(), cluster, mounts, findings, crew);
    Killers killers =
        new Killers(cluster.servers(), mounts, checks, changes::compare, findings, options.seed());
    fills.begin();
    changes.begin();
    if (options.fillRounds() == 0) {
      findings.say("changing files at random, %d kills meanwhile".formatted(options.kills()));
      changes.run(killers, options.kills(), options.seconds());
    }
    for (int round = 1; round <= options.fillRounds() && hasTime(round); round++) {
      round(round, killers, fills, changes);
    }
    changes.end();
    checks.sum(mount, "after the changes");
    findings.say("truncating a long file");
    TruncateTrial.Result truncate =
        new TruncateTrial(options, cluster, mount, checks, findings).run();
    Trees.empty(mount.root());
    checks.sum(mount, "at the end");
    checks.fsck("at the end");
    return new TrialReport(options, findings, truncate, installation.seconds());
  }

  /**
   * Fills the volume, then changes files. In most rounds the volume stays nearly full, so that Raft
   * groups lend each other blocks; in some it is emptied, so that they return block groups.
   */
  private void round(int round, Killers killers, FillTrial fills, ChangeTrial changes)
      throws IOException {
    // Allot kills in pairs of a metaserver and a mount: a single kill would always go to a
    // metaserver.
    int pairsInFills = options.kills() * PERCENT_KILLS_IN_FILLS / 100 / 2;
    int inFill = 2 * share(pairsInFills, round);
    int inChanges = share(options.kills() - 2 * pairsInFills, round);
    int seconds = share(options.seconds(), round);
    boolean isEmptied = round % ROUNDS_UNTIL_EMPTIED == 0 || round == options.fillRounds();
    String name = "round " + round;
    findings.say("%s: filling the volume, %d kills meanwhile".formatted(name, inFill));
    fills.fill(name, killers, inFill);
    if (isEmptied) {
      fills.deleteAll(name);
    } else {
      fills.delete(PERCENT_ROOM);
    }
    findings.say("%s: changing files, %d kills meanwhile".formatted(name, inChanges));
    changes.run(killers, inChanges, seconds);
    if (isEmptied) {
      long end = System.nanoTime() + QUIET_MILLIS * 1_000_000L;
      changes.run(0, thread -> killers.lurk(thread, () -> System.nanoTime() - end < 0));
    } else {
      fills.delete(50);
    }
    findings.fillRounds.incrementAndGet();
  }

  private boolean hasTime(int round) {
    boolean has = installation.seconds() < options.minutes() * 60.0;
    if (!has) {
      findings.say("time is up before round %d of %d".formatted(round, options.fillRounds()));
    }
    return has;
  }

  /** Returns one round's share of a total. */
  private int share(int all, int round) {
    int rounds = options.fillRounds();
    return (int) ((long) all * round / rounds) - (int) ((long) all * (round - 1) / rounds);
  }
}
