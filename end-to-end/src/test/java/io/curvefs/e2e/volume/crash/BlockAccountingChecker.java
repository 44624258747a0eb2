package io.curvefs.e2e.volume.crash;

import io.curvefs.admin.check.FsckReport;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.tools.bench.MountResourceSampler;
import java.io.IOException;
import java.time.Duration;

/** Checks that no blocks are leaked or allocated twice. */
record BlockAccountingChecker(CrashTestCluster cluster, CrashTestCounters findings) {
  /**
   * Long enough for a dead mount's session to expire, and for its blocks and those of the files it
   * held open to leave quarantine.
   */
  private static final Duration SETTLE_TIMEOUT = Duration.ofMinutes(3);

  private static final long POLL_MILLIS = 500;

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
      findings.failedChecks.incrementAndGet();
      findings.log("fsck " + when + ": " + found.problems());
    }
  }

  /** Waits until no blocks are reserved or quarantined. */
  BlockUsageTotals awaitSettled(String when) throws IOException {
    Deadline deadline = Deadline.in(SETTLE_TIMEOUT);
    while (true) {
      BlockUsageTotals space = cluster.space();
      if (space.isSettled()) {
        return space;
      }
      if (deadline.hasPassed()) {
        findings.leaked(
            space.reserved() + space.quarantined() + Math.abs(space.betweenGroups()),
            when + " do not come back: " + space);
        return space;
      }
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
  }

  /**
   * Checks that, once the file system is idle, the used blocks equal the total of the files'
   * blocks.
   */
  BlockUsageTotals checkUsedMatchesFiles(CrashTestMount mount, String when) throws IOException {
    awaitSettled(when);
    Deadline deadline = Deadline.in(SETTLE_TIMEOUT);
    while (true) {
      ProcessExitWaiter.pause(MountResourceSampler.KERNEL_CACHE_EXPIRY_MILLIS);
      long files = cluster.fileBlocks(mount.root());
      BlockUsageTotals space = cluster.space();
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
