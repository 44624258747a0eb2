package io.curvefs.cli.fs;

import picocli.CommandLine.Command;

/** Parent of the commands that manage a cluster's file systems. */
@Command(
    name = "fs",
    description = "Create, list, inspect, configure, back up and delete file systems.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      FsCreateCommand.class,
      FsListCommand.class,
      FsInfoCommand.class,
      FsBackupCommand.class,
      FsSetCommand.class,
      FsReleaseHeldCommand.class,
      FsDeleteCommand.class
    })
public final class FsCommand {}
