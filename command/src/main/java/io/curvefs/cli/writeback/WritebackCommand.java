package io.curvefs.cli.writeback;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;

/** Parent of the commands that choose write-back and follow its uploads. */
@Command(
    name = "writeback",
    description = {
      "Choose write-back for a directory, and follow its uploads.",
      "With write-back, close and fsync return once the data is in a journal on the writer's host,"
          + " which has the only copy until it is uploaded.",
      "These commands take a path in a mount, run with your permissions and need no token."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      WritebackChoiceCommand.Enable.class,
      WritebackChoiceCommand.Disable.class,
      WritebackStatusCommand.class,
      WritebackWaitCommand.class,
      WritebackResumeCommand.class,
      WritebackRestoreCommand.class,
      WritebackDiscardCommand.class,
    })
public final class WritebackCommand {
  private WritebackCommand() {}

  /** Returns the real path of an argument, which must be in a mount. */
  static Path inMount(String argument) throws IOException {
    Path real = FileNameCodec.path(argument).toRealPath();
    if (MountTable.containing(real).isEmpty()) {
      throw new IOException(
          argument + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    return real;
  }
}
