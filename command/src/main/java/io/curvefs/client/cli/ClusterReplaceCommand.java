package io.curvefs.client.cli;

import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Does without a metaserver that is lost. */
@Command(
    name = "replace",
    description = {
      "Copy all that a lost metaserver had to others, now instead of after the time that the cluster"
          + " waits for it, and then forget it. Its id is never used again.",
      "In a cluster of three, start another one with --join before."
    })
final class ClusterReplaceCommand extends AdminCommand {
  @Parameters(index = "0", paramLabel = "ID")
  private int id;

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect()) {
      new EmptyingServer(client, id).empty(true);
    }
    System.out.println("others have what metaserver " + id + " had");
    return 0;
  }
}
