package io.curvefs.client.cli;

import java.time.Duration;
import picocli.CommandLine.Command;

/** File systems of a cluster. */
@Command(
    name = "fs",
    description = "Create, list, inspect, configure and delete file systems.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      FsCreateCommand.class,
      FsListCommand.class,
      FsInfoCommand.class,
      FsSetCommand.class,
      FsDeleteCommand.class
    })
final class FsCommand {
  /** Long enough for an election and for a bucket that does not answer. */
  static final Duration BOUND = Duration.ofSeconds(90);

  static final Duration SHORT = Duration.ofSeconds(15);
}
