package io.curvefs.cli.support;

import io.curvefs.client.control.TreeProtocol;
import picocli.CommandLine.Option;

/** The options of a command that runs a tree job. */
public final class JobOptions {
  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "8",
      description = "Number of batches of files processed in parallel. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  public boolean json() {
    return json;
  }

  public int threads() {
    return threads;
  }

  public static void requireThreads(int threads) {
    if (threads < 1 || threads > TreeProtocol.THREADS_MAX) {
      throw new IllegalArgumentException(
          "option --threads must be from 1 to " + TreeProtocol.THREADS_MAX);
    }
  }
}
