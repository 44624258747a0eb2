package io.curvefs.client.trial;

import io.curvefs.client.bench.MountProbe;
import io.curvefs.client.cli.FsckReport;
import io.curvefs.client.installation.Children;
import io.curvefs.rpc.Deadline;
import java.io.IOException;
import java.time.Duration;

/** Checks that no blocks are leaked or allocated twice. */
final class SpaceChecks {
  /**
   * Long enough for a dead mount's session to expire, and for its blocks and those of the files it
   * held open to leave quarantine.
   */
  private static final Duration SETTLED_MAX = Duration.ofMinutes(3);

  private static final long POLL_MILLIS = 500;

  private final TrialCluster cluster;
  private final Findings findings;

  SpaceChecks(TrialCluster cluster, Findings findings) {
    this.cluster = cluster;
    this.findings = findings;
  }

  /** Runs fsck and records the result. Safe while the file system is in use. */
  void fsck(String when) throws IOException {
    FsckReport found = cluster.check();
    findings.checks.incrementAndGet();
    long leaked = 0;
    long doublyOwned = 0;
    for (var group : found.raftGroups()) {
      leaked += group.check().getLeaked();
      doublyOwned += group.check().getDoublyOwned() + group.check().getUnmarked();
    }
    findings.leaked(leaked, when);
    findings.doublyOwned(doublyOwned, when);
    if (!found.problems().isEmpty()) {
      findings.unsoundChecks.incrementAndGet();
      findings.say("fsck " + when + ": " + found.problems());
    }
  }

  /** Waits until no blocks are reserved or quarantined. */
  Space settled(String when) throws IOException {
    Deadline deadline = Deadline.in(SETTLED_MAX);
    while (true) {
      Space space = cluster.space();
      if (space.isSettled()) {
        return space;
      }
      if (deadline.hasPassed()) {
        findings.leaked(
            space.reserved() + space.quarantined() + Math.abs(space.betweenGroups()),
            when + " do not come back: " + space);
        return space;
      }
      Children.pause(POLL_MILLIS);
    }
  }

  /**
   * Checks that, once the file system is idle, the used blocks equal the total of the files'
   * blocks.
   */
  Space sum(TrialMount mount, String when) throws IOException {
    settled(when);
    Deadline deadline = Deadline.in(SETTLED_MAX);
    while (true) {
      Children.pause(MountProbe.KERNEL_MILLIS);
      long files = cluster.fileBlocks(mount.root());
      Space space = cluster.space();
      if (files == space.used() && space.isSettled()) {
        return space;
      }
      if (deadline.hasPassed()) {
        findings.leaked(space.used() - files, when + ": more than the files have");
        findings.doublyOwned(files - space.used(), when + ": fewer than the files have");
        return space;
      }
    }
  }
}
