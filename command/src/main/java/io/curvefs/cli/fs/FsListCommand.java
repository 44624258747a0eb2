package io.curvefs.cli.fs;

import io.curvefs.admin.status.UsageTotals;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.KnownClusters;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.Routing;
import io.curvefs.runtime.rpc.ClientCredentials;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Lists the file systems of a cluster. */
@Command(name = "list", description = "List file systems and their usage.")
final class FsListCommand extends MetaServerRequestCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    List<FileSystemStatus> all;
    Map<String, UsageTotals> usages;
    try (AdminClient client = connect()) {
      all = client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT);
      usages = usages(client, all);
    }
    if (json) {
      JsonOutput.print(all.stream().map(status -> describe(status, usages)).toList());
      return 0;
    }
    // The usage comes last, so that the released columns keep their positions.
    TextTable table = new TextTable("NAME", "STATE", "MOUNTS", "DATA IN", "USED", "INODES");
    for (FileSystemStatus status : all) {
      FileSystem fileSystem = status.getFileSystem();
      UsageTotals usage = usages.get(fileSystem.getName());
      table.row(
          fileSystem.getName(),
          FileSystemStatusReport.state(fileSystem),
          status.getSessionsCount(),
          FileSystemStatusReport.dataLocation(fileSystem),
          usage == null ? "-" : ByteSize.text(usage.bytes()),
          usage == null ? "-" : usage.inodes());
    }
    System.out.print(table);
    if (all.isEmpty()) {
      KnownClusters.ofThisUser()
          .otherCluster(metaservers(), ClientCredentials.of(tokens(), ""))
          .ifPresent(other -> System.err.println("curvefs: " + other));
    }
    return 0;
  }

  private static JsonObject describe(FileSystemStatus status, Map<String, UsageTotals> usages) {
    JsonObject described = FileSystemStatusReport.describe(status);
    UsageTotals usage = usages.get(status.getFileSystem().getName());
    if (usage != null) {
      described.putAll(usage.toJson());
    }
    return described;
  }

  /** Stops at the first failure, so that a Raft group that is down delays the list only once. */
  private static Map<String, UsageTotals> usages(AdminClient client, List<FileSystemStatus> all) {
    Map<String, UsageTotals> usages = new HashMap<>();
    try {
      Routing cluster = client.route("", CommandTimeouts.SHORT_TIMEOUT);
      for (FileSystemStatus status : all) {
        FileSystem fileSystem = status.getFileSystem();
        if (fileSystem.getState() == FileSystem.State.ACTIVE) {
          Routing routing = cluster.toBuilder().setFileSystem(fileSystem).build();
          usages.put(
              fileSystem.getName(),
              UsageTotals.read(client, routing, GetUsage.getDefaultInstance()));
        }
      }
    } catch (IOException e) {
      System.err.println("curvefs: cannot determine the usage: " + e.getMessage());
    }
    return usages;
  }
}
