package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.ClusterCheck;
import io.curvefs.admin.cluster.ClusterCheckReport;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Checks all replicas of the metadata for damage. */
@Command(
    name = "check",
    description = {
      "Check all replicas of the metadata for damage, while jobs run.",
      "Each metaserver verifies its files, and the replicas of each Raft group compare their"
          + " rows. A damaged replica is repaired automatically. The servers also run this check"
          + " weekly, at a lower rate. If you interrupt the command, they finish the check.",
      "Exits with 1 if a replica is damaged, was repaired during the check, differs from the"
          + " others, or could not be checked."
    })
final class ClusterCheckCommand extends MetaServerRequestCommand {
  /** At a lower rate, the pause after one block could look like a stalled check. */
  private static final long RATE_MIN = 1 << 20;

  @Option(
      names = "--rate",
      paramLabel = "SIZE",
      description = "Bytes that each server reads per second; at least 1M. Default: 100M")
  private String rate = "100M";

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    long bytesPerSecond = ByteSize.parse("--rate", rate);
    if (bytesPerSecond < RATE_MIN) {
      throw new IllegalArgumentException("--rate must be at least 1M, not '" + rate + "'");
    }
    ClusterCheckReport report;
    try (AdminClient client = connect()) {
      report = ClusterCheck.run(client, bytesPerSecond);
    }
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      System.out.println(report.table());
      report.lines().forEach(System.out::println);
    }
    return report.hasPassed() ? 0 : 1;
  }
}
