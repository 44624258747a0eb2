package io.curvefs.client.cli;

import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lets a metaserver go. */
@Command(
    name = "remove",
    description = {
      "Move all that a metaserver has to the others, while clients work, and then forget it. If it"
          + " runs, it ends itself. Its id is never used again.",
      "When this command is interrupted the cluster goes on with it."
    })
final class ClusterRemoveCommand extends AdminCommand {
  @Parameters(index = "0", paramLabel = "ID")
  private int id;

  @Option(names = "--cancel", description = "Let it keep what it still has.")
  private boolean cancel;

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect()) {
      EmptyingServer server = new EmptyingServer(client, id);
      if (cancel) {
        server.keep();
        System.out.println("metaserver " + id + " stays");
      } else {
        server.empty(false);
        System.out.println("metaserver " + id + " is removed");
      }
    }
    return 0;
  }
}
