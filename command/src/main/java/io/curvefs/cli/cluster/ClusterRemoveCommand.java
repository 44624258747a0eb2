package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.DrainProgressWatcher;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Drains a metaserver and removes it from the cluster. */
@Command(
    name = "remove",
    description = {
      "Drain a metaserver and remove it from the cluster. Its replicas move to other"
          + " servers while clients keep working. If it is running, it then exits. Its ID is"
          + " never reused.",
      "If this command is interrupted, the cluster continues the removal."
    })
final class ClusterRemoveCommand extends MetaServerRequestCommand {
  @Parameters(index = "0", paramLabel = "ID", description = "Metaserver ID; see 'curvefs cluster'.")
  private int id;

  @Option(
      names = "--cancel",
      description = "Cancel the removal; the server keeps its remaining replicas.")
  private boolean cancel;

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect()) {
      DrainProgressWatcher server = new DrainProgressWatcher(client, id);
      if (cancel) {
        server.cancel();
        System.out.println("metaserver " + id + " stays in the cluster");
      } else {
        server.drain(false);
        System.out.println("metaserver " + id + " is removed");
      }
    }
    return 0;
  }
}
