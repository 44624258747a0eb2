package io.curvefs.cli.backup;

import io.curvefs.admin.backup.AtomicFileReplacement;
import io.curvefs.admin.backup.ManualViews;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CompressionFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.terminal.TerminalDetector;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.time.Scheduler;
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

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  private record BackupSummary(BackupHeader header, long rows, long bytes, long heldMillis) {}

  @Override
  public Integer call() throws IOException {
    try (AtomicFileReplacement whole = new AtomicFileReplacement(file)) {
      BackupSummary saved;
      try (AdminClient client = connect()) {
        saved = backUp(client, ownedFileSystems(client), whole);
      }
      printSummary(whole.target(), saved);
      if (CompressionFormat.ofName(file).isPresent()) {
        System.err.println("curvefs: warning: " + file + " is not compressed, despite its name");
      }
      return 0;
    }
  }

  private static List<FileSystem> ownedFileSystems(AdminClient client) throws IOException {
    return client.fileSystems("", AdminClient.DEFAULT_TIMEOUT).stream()
        .map(FileSystemStatus::getFileSystem)
        .filter(one -> UnownedBucketMarker.of(one) == null)
        .toList();
  }

  private static BackupSummary backUp(
      AdminClient client, List<FileSystem> held, AtomicFileReplacement whole) throws IOException {
    BackupHolds.CoordinatorCall coordinator = request -> client.callCoordinator(request);
    try (BackupHolds holds =
        BackupHolds.begin(Scheduler.SYSTEM, coordinator, ObjectHold.Kind.MANUAL_BACKUP, held)) {
      for (String host : new VolumeBackupBarrier(client, holds).await(held)) {
        System.err.println(
            ("curvefs: warning: a mount on %s has not responded to the backup, so the files that it has just written on volumes"
                    + " will fail to read after a restore: back up again when it responds, or when 'curvefs clients' no longer lists it")
                .formatted(TerminalEscaper.escape(host)));
      }
      BackupSummary saved;
      try (MetadataSnapshot cut = ManualViews.take(client)) {
        saved = write(cut, holds, whole.partial());
      }
      holds.complete();
      whole.publish();
      try {
        holds.markPublished();
      } catch (IOException e) { // an error status would mean that FILE is unchanged
        System.err.println(
            "curvefs: warning: the backup is complete, but older backups hold their objects"
                + " until the next one: "
                + e.getMessage());
      }
      return saved;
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
      described.put("held_seconds", saved.heldMillis / 1e3);
      described.put("objects_protected", true);
      JsonOutput.print(described);
    } else if (TerminalDetector.isStdoutTerminal()) {
      System.out.printf(
          "backup %s contains the metadata of cluster %s: %d rows, %s; writes were paused"
              + " for %d ms%n",
          target, cluster, saved.rows, ByteSize.text(saved.bytes), saved.heldMillis);
    }
  }
}
