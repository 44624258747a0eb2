package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.runtime.io.DirectoryTrees;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Verifies a backup file: its checksums, the tree of each file system, and the objects of its
 * files. It writes only to the temporary directory, and no keys there.
 */
public final class BackupFileCheck {
  private static final ByteString FILE_SYSTEMS = ByteString.copyFrom(RowKeys.fileSystems());

  private BackupFileCheck() {}

  /**
   * The result for one file system.
   *
   * @param report null if its objects were not checked
   * @param note why they were not checked
   */
  public record CheckedFileSystem(
      String name, @Nullable LoadReport report, String note, boolean isReadable) {
    public JsonObject toJson() {
      JsonObject described =
          new JsonObject().with("file_system", name).with("readable", isReadable);
      return report == null
          ? described.with("unchecked_reason", note)
          : report.addTo(
              DumpTotals.addTotals(
                  described, name, report.dump().header(), report.dump().totals()));
    }

    public void print() {
      if (report == null) {
        System.out.println(
            TerminalEscaper.escape("the data of '" + name + "' was not checked: " + note));
      } else {
        report.print("would restore");
      }
    }
  }

  /**
   * Reads the rest of a backup.
   *
   * @param progress receives the number of bytes read
   * @param onRead runs when all bytes have been read
   * @throws IOException if the file is damaged
   */
  public static List<CheckedFileSystem> run(
      BackupReader backup, LongConsumer progress, Runnable onRead) throws IOException {
    Path scratch = Files.createTempDirectory("curvefs-restore-");
    try (ShutdownCloser cleanup = new ShutdownCloser()) {
      cleanup.add(() -> DirectoryTrees.remove(scratch));
      try (DumpSnapshotRowStore rows = new DumpSnapshotRowStore(0, scratch)) {
        List<FileSystem> fileSystems = read(backup, rows, progress);
        onRead.run();
        List<CheckedFileSystem> results = new ArrayList<>();
        for (FileSystem fileSystem : fileSystems) {
          try {
            results.add(check(backup.header(), fileSystem, rows));
          } catch (IOException e) { // must not hide the results of the others
            results.add(
                new CheckedFileSystem(
                    fileSystem.getName(), null, String.valueOf(e.getMessage()), false));
          }
        }
        return results;
      }
    } catch (RowStoreFailedException e) {
      throw DumpSnapshotRowStore.scratchFailure(scratch, e);
    }
  }

  /** Stores the rows of the data groups, and returns the coordinator's file systems. */
  private static List<FileSystem> read(
      BackupReader backup, DumpSnapshotRowStore rows, LongConsumer progress) throws IOException {
    List<FileSystem> fileSystems = new ArrayList<>();
    for (BackupRows batch = backup.next(); batch != null; batch = backup.next()) {
      if (batch.getGroup() != RaftGroupId.COORDINATOR.value()) {
        rows.add(batch.getRowsList());
      } else {
        for (BackupRow row : batch.getRowsList()) {
          if (row.getKey().startsWith(FILE_SYSTEMS)) {
            fileSystems.add(FileSystem.parseFrom(row.getValue()));
          }
        }
      }
      progress.accept(backup.position());
    }
    return fileSystems;
  }

  private static CheckedFileSystem check(
      BackupHeader backup, FileSystem fileSystem, DumpSnapshotRowStore rows) throws IOException {
    String name = fileSystem.getName();
    if (fileSystem.getState() != FileSystem.State.ACTIVE) {
      return new CheckedFileSystem(name, null, "it was being created or deleted", true);
    }
    if (UnownedBucketMarker.of(fileSystem) != null) {
      return new CheckedFileSystem(name, null, "it did not own its objects", true);
    }
    CheckedDump dump;
    try (ProgressLine progress = new ProgressLine()) {
      dump =
          CheckedDump.ofRows(
              DumpHeader.of(fileSystem, backup.getClusterUuid(), backup.getTime(), 0, List.of()),
              rows.resolveTransactions(fileSystem.getId()),
              inodes -> progress.showTask("checking the inodes of " + name, inodes, 0));
    }
    if (fileSystem.hasVolumeStorage()) {
      return new CheckedFileSystem(name, null, "it is on volumes", true);
    }
    DumpInlineBlocks.markSupplied(rows, fileSystem, dump.objects());
    ObjectStoreConfig config = fileSystem.getObjectStore();
    List<String> incompleteFiles;
    try (ObjectStore store =
        S3ObjectStore.open(S3Location.of(config), S3ConnectionLimits.DEFAULTS)) {
      incompleteFiles = DumpLoader.findIncompleteFiles(Scheduler.SYSTEM, dump, store, config, true);
    }
    ImportedFileReport imports = DumpedImports.check(dump, fileSystem);
    return new CheckedFileSystem(
        name,
        new LoadReport(name, dump, incompleteFiles, List.of(), imports),
        "",
        incompleteFiles.isEmpty() && !imports.hasProblems());
  }
}
