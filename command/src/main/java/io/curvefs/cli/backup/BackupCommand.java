package io.curvefs.cli.backup;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.CompressionFormat;
import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.TimeFormat;
import io.curvefs.cli.terminal.TerminalDetector;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.text.ByteSize;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.coordinator.UnownedBucketMarker;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ObjectHold;
import java.io.BufferedOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Backs up the cluster's metadata while the metaservers are running. */
@Command(
    name = "backup",
    description = {
      "Back up the metadata of all file systems. The backup is a consistent snapshot;"
          + " mounts keep working.",
      "FILE is replaced only when the new backup is complete. It contains bucket"
          + " credentials, so only its owner can read it.",
      "File data is not included: it stays in the buckets and on the volumes. Use"
          + " 'curvefs restore' to restore the metadata.",
      "Prints nothing on success if standard output is not a terminal."
    })
public final class BackupCommand extends MetaServerRequestCommand {
  private static final int BUFFER_BYTES = 1 << 20;

  @Parameters(
      index = "0",
      paramLabel = "FILE",
      description = "Backup file. Keep it on a disk that the metaservers do not use.")
  private Path file;

  @Option(
      names = "--no-hold",
      description =
          "Do not keep the backup's objects when their files are deleted or overwritten."
              + " Leaves the cluster's format version unchanged.")
  private boolean noHold;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private record BackupSummary(BackupHeader header, long rows, long bytes, long heldMillis) {}

  @Override
  public Integer call() throws IOException {
    try (AtomicFileReplacement whole = new AtomicFileReplacement(file)) {
      BackupSummary saved;
      try (AdminClient client = connect();
          BackupHolds holds = hold(client)) {
        try (MetadataSnapshot cut = ManualViews.take(client)) {
          saved = write(cut, holds, whole.partial());
        }
        holds.verify();
        whole.publish();
        holds.complete();
      }
      printSummary(whole.target(), saved);
      if (CompressionFormat.ofName(file).isPresent()) {
        System.err.println("curvefs: warning: " + file + " is not compressed, despite its name");
      }
      return 0;
    }
  }

  private BackupHolds hold(AdminClient client) throws IOException {
    BackupHolds.CoordinatorCall coordinator =
        request -> client.callCoordinator(request, AdminClient.DEFAULT_TIMEOUT);
    List<FileSystem> held =
        client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT).stream()
            .map(FileSystemStatus::getFileSystem)
            .filter(
                one -> !noHold && !one.hasVolumeStorage() && UnownedBucketMarker.of(one) == null)
            .toList();
    try {
      return BackupHolds.begin(coordinator, ObjectHold.Kind.MANUAL_BACKUP, held);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.BAD_REQUEST && e.errorCode() != ErrorCode.WRONG_STATE) {
        throw e;
      }
      System.err.println(
          "curvefs: warning: not all metaservers run this version, so the backup cannot"
              + " restore files that are deleted or overwritten later: upgrade them,"
              + " or pass --no-hold");
      return BackupHolds.begin(coordinator, ObjectHold.Kind.MANUAL_BACKUP, List.of());
    }
  }

  private static BackupSummary write(MetadataSnapshot cut, BackupHolds holds, Path partial)
      throws IOException {
    try (FileOutputStream out = new FileOutputStream(partial.toFile());
        OutputStream buffered = new BufferedOutputStream(out, BUFFER_BYTES);
        TerminalProgressBar bar = TerminalProgressBar.ofSteps("backup", cut.estimatedRows())) {
      BackupWriter writer = new BackupWriter(buffered, cut.header());
      cut.read(
          (group, rows) -> {
            writer.add(group, rows);
            holds.observe(group, rows);

            bar.show(writer.rows(), "rows, " + ByteSize.text(writer.bytes()));
          });
      writer.end();
      return new BackupSummary(
          cut.header(), writer.rows(), writer.bytes(), cut.writePause().toMillis());
    }
  }

  private void printSummary(Path target, BackupSummary saved) {
    String cluster = saved.header.getClusterUuid();
    if (json) {
      JsonObject described = new JsonObject();
      described.put("file", target.toString());
      described.put("bytes", saved.bytes);
      described.put("rows", saved.rows);
      described.put("cluster", cluster);
      described.put("time", TimeFormat.instant(saved.header.getTime()).toString());
      described.put("held_millis", saved.heldMillis);
      JsonOutput.print(described);
    } else if (TerminalDetector.isStdoutTerminal()) {
      System.out.printf(
          "backup %s contains the metadata of cluster %s: %d rows, %s; writes were paused"
              + " for %d ms%n",
          target, cluster, saved.rows, ByteSize.text(saved.bytes), saved.heldMillis);
    }
  }
}
