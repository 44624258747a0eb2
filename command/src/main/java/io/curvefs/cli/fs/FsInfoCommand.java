package io.curvefs.cli.fs;

import io.curvefs.admin.status.UsageTotals;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.slice.HoldStates;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.temporal.ChronoUnit;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Shows one file system, its trash and its mounts. */
@Command(name = "info", description = "Show a file system's settings, usage and mounts.")
final class FsInfoCommand extends FileSystemArgumentCommand {
  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    FileSystemStatus status;
    try (AdminClient client = connect()) {
      status = client.fileSystems(name, CommandTimeouts.SHORT_TIMEOUT).get(0);
      BucketWarnings.print(client, status.getFileSystem());
    }
    JsonObject described = FileSystemStatusReport.describe(status);
    addUsage(described, status.getFileSystem());
    if (json) {
      JsonOutput.print(described);
      return 0;
    }
    described.forEach(
        (key, value) -> {
          if (!(value instanceof List) && !value.equals("")) {
            System.out.printf("%-18s %s%n", key, value);
          }
        });
    for (Session session : status.getSessionsList()) {
      System.out.printf(
          "%-18s %s:%s (pid %d%s)%n",
          "mounted",
          TerminalEscaper.escape(session.getHost()),
          TerminalEscaper.escape(session.getMountPoint()),
          session.getPid(),
          session.getReadOnly() ? ", read-only" : "");
    }
    return 0;
  }

  /**
   * Adds the usage, and the size of the trash and of held objects. A failure is only reported,
   * since the other information is still useful.
   */
  private void addUsage(JsonObject described, FileSystem fileSystem) {
    if (fileSystem.getState() != FileSystem.State.ACTIVE) {
      return;
    }
    UsageTotals usage;
    try (AdminClient client = connect()) {
      // A token for monitoring may be refused the routing of a file system, which has its keys.
      Routing routing =
          client.route("", CommandTimeouts.SHORT_TIMEOUT).toBuilder()
              .setFileSystem(fileSystem)
              .build();
      usage = UsageTotals.read(client, routing, GetUsage.getDefaultInstance());
    } catch (IOException e) {
      System.err.println("curvefs: cannot determine the usage: " + e.getMessage());
      return;
    }
    described.putAll(usage.toJson());
    if (PendingWrites.usesTrash(fileSystem)) {
      described.put("trash_inodes", usage.trashInodes());
      described.put("trash_bytes", usage.trashBytes());
    }
    if (fileSystem.hasHolds()) {
      described.put("held_bytes", usage.heldBytes());
      HoldStates.heldUntil(fileSystem.getHolds())
          .ifPresent(
              until ->
                  described.put("held_until", until.truncatedTo(ChronoUnit.SECONDS).toString()));
      described.put("deletion_paused", HoldStates.suspendsCollection(fileSystem.getHolds()));
    }
  }
}
