package io.curvefs.e2e.volume.crash;

import io.curvefs.cli.volume.defrag.FragmentationTotals;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.time.Duration;
import java.util.function.IntPredicate;

/** Ages the volume. A turnover twice replaces half of the data, and refills the volume to 90 %. */
record TurnoverScenario(
    CrashTestOptions options,
    CrashTestCluster cluster,
    VolumeFillScenario files,
    CrashTestCounters findings) {
  private static final int PERCENT_FULL = 90;
  private static final Duration FREE_TIMEOUT = Duration.ofSeconds(30);
  private static final long POLL_MILLIS = 500;

  void run(CrashInjector killers, IntPredicate hasTime) throws IOException {
    long full = (options.volumeMib() * (long) PERCENT_FULL / 100) << 20;
    files.growTo(full, killers, 0);
    measure(0);
    int turnovers = options.turnovers();
    long pairs = options.kills() / 2; // of a metaserver and a mount
    for (int done = 0; done < turnovers && hasTime.test(done + 1); done++) {
      replaceHalf(
          full, killers, 2 * (int) (pairs * (done + 1) / turnovers - pairs * done / turnovers));
      replaceHalf(full, killers, 0);
      measure(done + 1);
    }
    files.verify();
    files.deleteAll("the last turnover");
  }

  private void replaceHalf(long full, CrashInjector killers, int kills) throws IOException {
    files.shrinkTo(full / 2);
    // Writers would wait for the quarantine themselves, but on a volume that is 100 % full.
    long blocks = (full - files.bytes()) / VolumeLayout.BLOCK_BYTES;
    Deadline deadline = Deadline.in(FREE_TIMEOUT);
    while (cluster.space().free() < blocks && !deadline.hasPassed()) {
      ProcessExitWaiter.pause(POLL_MILLIS);
    }
    files.growTo(full, killers, kills);
  }

  private void measure(int turnover) throws IOException {
    FragmentationTotals totals = cluster.fragmentation();
    findings.extentsByTurnover.add(totals.extents());
    findings.log(
        "turnover %d: %d files have %d extents"
            .formatted(turnover, totals.files(), totals.extents()));
  }
}
