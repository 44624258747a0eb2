package io.curvefs.client.cli;

import java.time.Instant;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** How the metaservers are. */
@Command(
    name = "cluster",
    description = {
      "Show the metaservers: who answers, leads how many raft groups, is how far behind, and has how"
          + " much room where its data directory is. Below them stands that the cluster is healthy,"
          + " or what is wrong and what to do.",
      "Exit status 1: one does not answer or has not caught up, so that not all data is on all; a"
          + " raft group has no leader, or fewer replicas than there are servers for; or the disk of"
          + " one is full (below 1 GiB nothing new is created) or nearly (below 2 GiB)."
    },
    subcommands = {
      TokenCommand.class,
      ClusterCloseCommand.class,
      ClusterRemoveCommand.class,
      ClusterReplaceCommand.class
    })
final class ClusterCommand extends AdminCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() {
    ClusterView view;
    try (AdminClient client = connect()) {
      view = ClusterLook.look(client, metaservers());
    }
    ClusterVerdict verdict = new ClusterVerdict(view, Instant.now());
    if (json) {
      Json.print(ClusterPage.described(view.servers()));
    } else {
      System.out.println(ClusterPage.table(view.servers()));
      verdict.lines().forEach(System.out::println);
    }
    return verdict.isHealthy() ? 0 : 1;
  }
}
