package io.curvefs.cli.cluster;

import io.curvefs.admin.cluster.ClusterHealthReport;
import io.curvefs.admin.cluster.ClusterStatusCollector;
import io.curvefs.admin.cluster.ClusterStatusFormatter;
import io.curvefs.admin.cluster.ReplicaIntegrityReport;
import io.curvefs.admin.cluster.ReportedClusterStatus;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.volume.HeldSpaceReport;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.slice.FormatHold;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows the status of the metaservers and the health of the cluster. */
@Command(
    name = "cluster",
    description = {
      "Show cluster health, and manage metaservers and tokens. Without a subcommand,"
          + " shows each metaserver's state, leader count, replication lag and free disk"
          + " space, the format version, the age of each file system's last backup,"
          + " then 'healthy' or each problem with its fix, and the age of the oldest replica check.",
      "Exits with 1 if a metaserver is down, cut off from its peers or catching up; if"
          + " a Raft group has no leader, or fewer replicas than the servers allow; if"
          + " a replica is damaged or differs from the others; if"
          + " small writes have waited a minute for their upload; or if a"
          + " data disk is full (below 1 GiB free) or nearly"
          + " full (below 2 GiB)."
    },
    subcommands = {
      ClusterCheckCommand.class,
      ClusterCheckUpgradeCommand.class,
      TokenCommand.class,
      ClusterEnableAuthCommand.class,
      ClusterRotateKeyCommand.class,
      ClusterFormatCommand.class,
      ClusterRemoveCommand.class,
      ClusterReplaceCommand.class,
      ClusterRebuildCommand.class
    })
public final class ClusterCommand extends MetaServerRequestCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() {
    ReportedClusterStatus view;
    HeldSpaceReport held;
    try (AdminClient client = connect()) {
      view = ClusterStatusCollector.collect(client, metaservers());
      held =
          HeldSpaceReport.ofAvailable(
              client,
              view.routing(),
              view.fileSystems().stream().map(FileSystemStatus::getFileSystem).toList());
    }
    ClusterHealthReport verdict = new ClusterHealthReport(view, Instant.now());
    FormatHold format = FormatHold.of(view.routing());
    if (json) {
      List<JsonObject> servers =
          ClusterStatusFormatter.toJson(
              view.servers(), BackupStatusReport.toJson(view.fileSystems()));
      servers.forEach(server -> server.putAll(ClusterStatusFormatter.toJson(format)));
      servers.forEach(server -> server.with("held_space", held.toJson()));
      JsonOutput.print(servers);
    } else {
      System.out.println(ClusterStatusFormatter.table(view.servers()));
      if (view.problem() == null) {
        System.out.println(ClusterStatusFormatter.line(format));
      }
      view.fileSystems()
          .forEach(status -> BackupStatusReport.summary(status).ifPresent(System.out::println));
      held.print();
      verdict.lines().forEach(System.out::println);
      ReplicaIntegrityReport.lastCheck(view, Instant.now()).ifPresent(System.out::println);
    }
    return verdict.isHealthy() ? 0 : 1;
  }
}
