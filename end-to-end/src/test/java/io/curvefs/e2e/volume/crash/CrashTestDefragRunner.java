package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.localcluster.ChildProcesses;
import io.curvefs.runtime.fault.CrashPoint;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Runs defragmentation alongside the other activity, sometimes with a crash point armed.
 * Single-threaded.
 */
record CrashTestDefragRunner(CrashTestCluster cluster, CrashTestCounters findings, Random random) {
  private static final int PAUSE_MILLIS = 2_000;
  private static final int PERCENT_CRASHES = 40;

  /** The crash triggers at the n-th hit of the crash point, with n at most this value. */
  private static final int COUNT_MAX = 6;

  private static final List<CrashPoint> POINTS =
      List.of(
          CrashPoint.BLOCKS_RESERVED,
          CrashPoint.BLOCKS_WRITTEN,
          CrashPoint.DEVICES_FLUSHED,
          CrashPoint.BLOCKS_COMMITTED);

  /**
   * Runs one defragmentation. A failure caused by unavailable metaservers is not a test failure.
   */
  void run() throws IOException {
    ChildProcesses.CommandResult ended = cluster.defrag(randomCrashPoint());
    findings.defrags.incrementAndGet();
    if (ended.status() == CrashPoint.EXIT_STATUS) {
      findings.defragKills.incrementAndGet();
    } else if (!ended.text().isBlank()) {
      JsonNode report = JsonMapper.shared().readTree(ended.text());
      findings.filesMoved.addAndGet(report.at("/files_moved").asLong());
    }
    ProcessExitWaiter.pause(PAUSE_MILLIS);
  }

  private String randomCrashPoint() {
    return random.nextInt(100) < PERCENT_CRASHES
        ? POINTS.get(random.nextInt(POINTS.size())) + ":" + (1 + random.nextInt(COUNT_MAX))
        : "";
  }
}
