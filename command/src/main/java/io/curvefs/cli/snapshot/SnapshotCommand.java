package io.curvefs.cli.snapshot;

import picocli.CommandLine.Command;

/** Parent of the commands that manage the snapshots of a directory. */
@Command(
    name = "snapshot",
    description = "Keep read-only versions of a directory tree without copying its data.",
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      SnapshotCreateCommand.class,
      SnapshotListCommand.class,
      SnapshotDiffCommand.class,
      SnapshotRestoreCommand.class,
      SnapshotDeleteCommand.class,
    })
public final class SnapshotCommand {}
