package io.curvefs.cli.fs;

import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.control.KnownClusters;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Lists the file systems of a cluster. */
@Command(name = "list", description = "List file systems.")
final class FsListCommand extends MetaServerRequestCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    List<FileSystemStatus> all =
        FileSystemStatusReport.fetch(this, "", CommandTimeouts.SHORT_TIMEOUT);
    if (json) {
      JsonOutput.print(all.stream().map(FileSystemStatusReport::describe).toList());
      return 0;
    }
    System.out.printf("%-24s %-10s %6s  %s%n", "NAME", "STATE", "MOUNTS", "DATA IN");
    for (FileSystemStatus status : all) {
      FileSystem fileSystem = status.getFileSystem();
      System.out.printf(
          "%-24s %-10s %6d  %s%n",
          fileSystem.getName(),
          FileSystemStatusReport.state(fileSystem),
          status.getSessionsCount(),
          FileSystemStatusReport.dataLocation(fileSystem));
    }
    if (all.isEmpty()) {
      KnownClusters.ofThisUser()
          .otherCluster(metaservers())
          .ifPresent(other -> System.err.println("curvefs: " + other));
    }
    return 0;
  }
}
