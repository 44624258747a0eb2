package io.curvefs.e2e.volume.crash;

import io.curvefs.runtime.fault.CrashPoint;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.tools.bench.ParallelRunner;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The volume crash test: fills the volume, changes files while processes are killed, and truncates
 * a large sparse file, on two mounts. Single use.
 */
public final class CrashTestRun {
  /** Timeout for each command run in the installation. */
  public static final Duration COMMAND_TIMEOUT = Duration.ofMinutes(10);

  private static final int PERCENT_KILLS_IN_FILLS = 30;

  /** Percentage of files deleted from a full volume to make space for the random changes. */
  private static final int PERCENT_DELETED = 15;

  private static final int ROUNDS_UNTIL_EMPTIED = 10;

  /**
   * Raft groups return block groups that have been empty for 30 s; this leaves time to hit the
   * crash points on that path.
   */
  private static final int QUIET_MILLIS = 90_000;

  private final CrashTestOptions options;
  private final LocalInstallation installation;
  private final CrashTestCounters findings;

  /**
   * @param installation an installation with no processes started yet; the caller retains ownership
   */
  public CrashTestRun(CrashTestOptions options, LocalInstallation installation) {
    this.options = options;
    this.installation = installation;
    this.findings = new CrashTestCounters(installation::logStep);
  }

  public CrashTestReport run() throws IOException {
    findings.log("starting three metaservers and two mounts");
    CrashTestCluster cluster = new CrashTestCluster(installation);
    cluster.start(options.volumeMib());
    ParallelRunner crew = installation.own(new ParallelRunner());
    List<CrashTestMount> mounts = List.of(cluster.mount("1"), cluster.mount("2"));
    CrashTestMount mount = mounts.get(0);
    BlockAccountingChecker checks = new BlockAccountingChecker(cluster, findings);
    VolumeFillScenario fills =
        new VolumeFillScenario(options, cluster, mounts, checks, findings, crew);
    RandomChangeCrashScenario changes =
        new RandomChangeCrashScenario(options.seed(), cluster, mounts, findings, crew);
    CrashInjector killers =
        new CrashInjector(
            cluster.servers(), mounts, checks, changes::verify, findings, options.seed());
    fills.setUp();
    changes.setUp();
    if (options.turnovers() > 0) {
      new TurnoverScenario(options, cluster, fills, findings).run(killers, this::hasTime);
    } else if (options.fillRounds() == 0) {
      findings.log("changing files at random, %d kills meanwhile".formatted(options.kills()));
      changes.run(killers, options.kills(), options.seconds());
    } else {
      for (int round = 1; round <= options.fillRounds() && hasTime(round); round++) {
        round(round, killers, fills, changes);
      }
    }
    changes.verifyFinalState();
    if (findings.clientKills.get() > 0) {
      killWithDeletedFileOpen(mounts.get(1));
    }
    checks.checkUsedMatchesFiles(mount, "after the changes");
    findings.log("truncating a long file");
    SparseTruncateScenario.TruncateMeasurement truncate =
        new SparseTruncateScenario(options, cluster, mount, checks, findings).run();
    DirectoryTrees.empty(mount.root());
    checks.checkUsedMatchesFiles(mount, "at the end");
    checks.fsck("at the end");
    return new CrashTestReport(options, findings, truncate, installation.seconds());
  }

  /**
   * Fills the volume, then changes files. In most rounds the volume stays nearly full, so that Raft
   * groups lend each other blocks; in some it is emptied, so that they return block groups.
   */
  private void round(
      int round, CrashInjector killers, VolumeFillScenario fills, RandomChangeCrashScenario changes)
      throws IOException {
    // Allot kills in pairs of a metaserver and a mount: a single kill would always go to a
    // metaserver.
    int pairsInFills = options.kills() * PERCENT_KILLS_IN_FILLS / 100 / 2;
    int inFill = 2 * share(pairsInFills, round);
    int inChanges = share(options.kills() - 2 * pairsInFills, round);
    int seconds = share(options.seconds(), round);
    boolean isEmptied = round % ROUNDS_UNTIL_EMPTIED == 0 || round == options.fillRounds();
    String name = "round " + round;
    findings.log("%s: filling the volume, %d kills meanwhile".formatted(name, inFill));
    fills.fill(name, killers, inFill);
    if (isEmptied) {
      fills.deleteAll(name);
    } else {
      fills.delete(PERCENT_DELETED);
    }
    findings.log("%s: changing files, %d kills meanwhile".formatted(name, inChanges));
    changes.run(killers, inChanges, seconds);
    if (isEmptied) {
      long end = System.nanoTime() + QUIET_MILLIS * 1_000_000L;
      changes.run(0, thread -> killers.crashWhile(thread, () -> System.nanoTime() - end < 0));
    } else {
      fills.delete(50);
    }
    findings.fillRounds.incrementAndGet();
  }

  /** Leaves an orphan that only the expiry of the mount's session can release. */
  private void killWithDeletedFileOpen(CrashTestMount mount) throws IOException {
    findings.log("killing a mount that has a deleted file open");
    Path path = mount.root().resolve("deleted");
    try (SyscallFile file = SyscallFile.create(path)) {
      file.write(new byte[] {1}, 0);
      file.sync();
      Files.delete(path);
      mount.kill();
    } catch (SystemCallException e) {
      if (mount.isAlive()) {
        throw e; // only the close on the dead mount may fail
      }
    }
    findings.recordDeath(CrashPoint.ProcessRole.CLIENT, Optional.empty());
    mount.restart();
  }

  private boolean hasTime(int round) {
    boolean has = installation.seconds() < options.minutes() * 60.0;
    if (!has) {
      findings.log("time is up before round " + round);
    }
    return has;
  }

  /** Returns one round's share of a total. */
  private int share(int all, int round) {
    int rounds = options.fillRounds();
    return (int) ((long) all * round / rounds) - (int) ((long) all * (round - 1) / rounds);
  }
}
