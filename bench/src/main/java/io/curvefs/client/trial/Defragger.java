package io.curvefs.client.trial;

import io.curvefs.client.installation.Children;
import io.curvefs.fault.FaultPoint;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Runs defragmentation alongside the other activity, sometimes with a crash point armed.
 * Single-threaded.
 */
final class Defragger {
  private static final int PAUSE_MILLIS = 2_000;
  private static final int PERCENT_WISHES = 40;

  /** The crash triggers at the n-th hit of the crash point, with n at most this value. */
  private static final int COUNT_MAX = 6;

  private static final List<FaultPoint> POINTS =
      List.of(
          FaultPoint.BLOCKS_RESERVED,
          FaultPoint.BLOCKS_WRITTEN,
          FaultPoint.DEVICES_FLUSHED,
          FaultPoint.BLOCKS_COMMITTED);

  private final TrialCluster cluster;
  private final Findings findings;
  private final Random random;

  Defragger(TrialCluster cluster, Findings findings, Random random) {
    this.cluster = cluster;
    this.findings = findings;
    this.random = random;
  }

  /**
   * Runs one defragmentation. A failure caused by unavailable metaservers is not a test failure.
   */
  void run() throws IOException {
    Children.Ended ended = cluster.defrag(wish());
    findings.defrags.incrementAndGet();
    if (ended.status() == FaultPoint.EXIT_STATUS) {
      findings.defragKills.incrementAndGet();
    } else if (!ended.text().isBlank()) {
      JsonNode report = JsonMapper.shared().readTree(ended.text());
      findings.filesMoved.addAndGet(report.at("/files_moved").asLong());
    }
    Children.pause(PAUSE_MILLIS);
  }

  private String wish() {
    return random.nextInt(100) < PERCENT_WISHES
        ? POINTS.get(random.nextInt(POINTS.size())) + ":" + (1 + random.nextInt(COUNT_MAX))
        : "";
  }
}
