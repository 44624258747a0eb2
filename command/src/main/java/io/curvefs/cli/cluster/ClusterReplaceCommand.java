package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.DrainProgressWatcher;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import java.io.IOException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Rebuilds the replicas of a failed metaserver on other servers and removes it. */
@Command(
    name = "replace",
    description = {
      "Rebuild a failed metaserver's replicas on other servers now, and remove it."
          + " This skips the time that the cluster would wait for it. Its ID is never reused.",
      "In a cluster of three, first start another metaserver with --join."
    })
final class ClusterReplaceCommand extends MetaServerRequestCommand {
  @Parameters(index = "0", paramLabel = "ID", description = "Metaserver ID; see 'curvefs cluster'.")
  private int id;

  @Override
  public Integer call() throws IOException, InterruptedException {
    try (AdminClient client = connect()) {
      new DrainProgressWatcher(client, id).drain(true);
    }
    System.out.println("the replicas of metaserver " + id + " were rebuilt on other servers");
    return 0;
  }
}
