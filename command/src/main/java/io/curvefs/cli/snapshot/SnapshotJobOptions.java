package io.curvefs.cli.snapshot;

import io.curvefs.cli.tree.TreeJobRunner;
import io.curvefs.proto.TreeRequest;
import picocli.CommandLine.Option;

/** The options of the commands that compare and restore snapshots. */
final class SnapshotJobOptions {
  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "8",
      description = "Number of batches of files processed in parallel. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  boolean json() {
    return json;
  }

  TreeRequest.Builder newRequest() {
    TreeJobRunner.requireThreads(threads);
    return TreeRequest.newBuilder().setThreads(threads);
  }
}
