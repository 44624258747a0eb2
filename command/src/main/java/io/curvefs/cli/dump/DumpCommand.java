package io.curvefs.cli.dump;

import io.curvefs.admin.backup.AtomicFileReplacement;
import io.curvefs.admin.backup.ManualViews;
import io.curvefs.admin.dump.CheckedDump;
import io.curvefs.admin.dump.DumpHeader;
import io.curvefs.admin.dump.DumpInlineBlocks;
import io.curvefs.admin.dump.DumpSnapshotRowStore;
import io.curvefs.admin.dump.DumpTotals;
import io.curvefs.admin.dump.DumpWriter;
import io.curvefs.admin.dump.TreeDumper;
import io.curvefs.admin.dump.UnuploadedFiles;
import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.CompressionFormat;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.zip.GZIPOutputStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Exports the metadata of one file system as JSON lines. */
@Command(
    name = "dump",
    description = {
      "Export a file system's metadata as JSON lines. The dump is a consistent"
          + " snapshot; mounts keep working.",
      "It contains no bucket credentials and no file data, which stays in the bucket."
          + " 'curvefs load' reads it. See docs/operating/backup.md."
    })
public final class DumpCommand extends FileSystemArgumentCommand {
  static final String STANDARD_STREAM = "-";

  /**
   * Time for the metaservers to learn of a release with their next heartbeat and finish their
   * current garbage collection round. Until then they may delete objects that a compaction
   * replaced.
   */
  private static final Duration RELEASE_PROPAGATION_DELAY = Duration.ofSeconds(3);

  private static final int BUFFER_BYTES = 1 << 16;

  @Parameters(
      index = "1",
      paramLabel = "FILE",
      description =
          "Output file, replaced only when the new dump is complete; compressed if it ends"
              + " in .gz. '-' is standard output, for other compressors.")
  private Path file;

  @Option(
      names = "--release",
      description = {
        "For a migration: first release ownership of the objects, so that the dump can"
            + " be loaded elsewhere.",
        "The file system must be unmounted and cannot be mounted afterwards; 'curvefs"
            + " load' in this cluster undoes the release."
      })
  private boolean release;

  @Option(
      names = "--json",
      description = "Print the report as JSON; to standard error if FILE is '-'.")
  private boolean json;

  private record DumpSummary(
      DumpHeader header,
      DumpTotals totals,
      long trashedInodes,
      Duration writePause,
      UnuploadedFiles unuploaded) {}

  @Override
  public Integer call() throws IOException {
    if (file.toString().equals(STANDARD_STREAM)) {
      printSummary(dump(new ErrorCheckingOutputStream(System.out)), System.err);
      return 0;
    }
    CompressionFormat format = CompressionFormat.ofName(file).orElse(null);
    if (format != null && format != CompressionFormat.GZIP) {
      throw new IOException(
          ("%s: dump compresses only with gzip: use a name that ends in .gz, or 'curvefs dump"
                  + " %s - | %s > FILE'")
              .formatted(file, name, format.program()));
    }
    try (AtomicFileReplacement whole = new AtomicFileReplacement(file)) {
      DumpSummary dumped;
      try (OutputStream plain = Files.newOutputStream(whole.partial());
          OutputStream out = format != null ? new GZIPOutputStream(plain, BUFFER_BYTES) : plain) {
        dumped = dump(out);
      }
      whole.publish();
      printSummary(dumped, System.out);
      return 0;
    }
  }

  private DumpSummary dump(OutputStream out) throws IOException {
    Path scratch = Files.createTempDirectory("curvefs-dump-");
    try (ShutdownCloser cleanup = new ShutdownCloser();
        AdminClient client = connect()) {
      cleanup.add(() -> DirectoryTrees.remove(scratch));
      FileSystem fileSystem = client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem();
      requireComplete(fileSystem);
      try (DumpSnapshotRowStore rows = new DumpSnapshotRowStore(fileSystem.getId(), scratch)) {
        if (release && UnownedBucketMarker.of(fileSystem) == null) {
          new ObjectOwnershipClient(client, name).release(fileSystem);
          InterruptibleRunner.sleepUntil(System.nanoTime() + RELEASE_PROPAGATION_DELAY.toNanos());
        }
        return dump(client, rows, out);
      }
    } catch (RowStoreFailedException e) {
      throw DumpSnapshotRowStore.scratchFailure(scratch, e);
    }
  }

  private void requireComplete(FileSystem fileSystem) throws IOException {
    UnownedBucketMarker parked = UnownedBucketMarker.of(fileSystem);
    if (fileSystem.getState() != FileSystem.State.ACTIVE) {
      throw new IOException("file system '" + name + "' is being created or deleted");
    }
    if (parked != null && parked.reason() == UnownedBucketMarker.Reason.LOADING) {
      throw new IOException(parked.explain(name));
    }
  }

  private DumpSummary dump(AdminClient client, DumpSnapshotRowStore rows, OutputStream out)
      throws IOException {
    BackupHeader snapshotHeader;
    Duration held;
    try (MetadataSnapshot cut = ManualViews.take(client);
        TerminalProgressBar bar = TerminalProgressBar.ofSteps("read", cut.estimatedRows())) {
      snapshotHeader = cut.header();
      held = cut.writePause();

      AtomicLong read = new AtomicLong();
      cut.read(
          rows.prefixes(),
          (group, some) -> {
            rows.add(some);
            bar.show(read.addAndGet(some.size()), "rows");
          });
    }
    DumpHeader header = header(snapshotHeader, rows);
    DumpInlineBlocks.upload(
        rows, new UncachedMetadataReader(new SessionlessFileSystemReader(client, name)));
    NamespaceRows tree = rows.resolveTransactions();
    DumpWriter writer = new DumpWriter(out, header);
    UnuploadedFiles unuploaded = new UnuploadedFiles();
    CheckedDump.EntryConsumer lines =
        entry -> {
          writer.add(entry);
          unuploaded.add(entry);
        };
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("dump", rows.inodes())) {
      new TreeDumper(
              header, tree, CheckedDump.counting(lines, inodes -> bar.show(inodes, "inodes")))
          .write();
    }
    return new DumpSummary(
        header, writer.end(), rows.trashedInodes() - unuploaded.removed(), held, unuploaded);
  }

  private DumpHeader header(BackupHeader snapshotHeader, DumpSnapshotRowStore rows)
      throws IOException {
    FileSystem fileSystem = rows.fileSystem();
    if (fileSystem == null) {
      throw new IOException("file system '" + name + "' was deleted during the dump");
    }
    requireComplete(fileSystem);
    return DumpHeader.of(
        fileSystem,
        snapshotHeader.getClusterUuid(),
        snapshotHeader.getTime(),
        rows.nextSession(),
        rows.ownerQuotas());
  }

  private void printSummary(DumpSummary dumped, PrintStream report) {
    DumpHeader header = dumped.header;
    if (json) {
      JsonObject described =
          describe(file, name, header, dumped.totals)
              .with("released", header.release() != null)
              .with("trashed_inodes", dumped.trashedInodes)
              .with("held_seconds", dumped.writePause.toMillis() / 1000.0);
      report.println(JsonOutput.text(dumped.unuploaded.addTo(described)));
      return;
    }
    report.println("dumped '" + name + "': " + DumpTotals.text(dumped.totals));
    dumped.unuploaded.print(report);
    if (dumped.trashedInodes > 0) {
      report.println("not in the dump: " + dumped.trashedInodes + " in the trash");
    }
    if (header.bucket() == null) {
      report.println(
          "the file system is on volumes: the dump has only names and attributes and"
              + " cannot be loaded; use 'curvefs backup' for a full backup");
    } else if (header.release() != null) {
      report.printf(
          "the file system has released its objects. Next: run 'curvefs load %s FILE' in"
              + " the new cluster, then 'curvefs fs delete %s' here, which keeps the objects%n",
          name, name);
    }
  }

  /** Returns the JSON fields common to the reports of dump and load. */
  static JsonObject describe(Path file, String name, DumpHeader header, DumpTotals totals) {
    return DumpTotals.addTotals(
            new JsonObject().with("file", file.toString()), name, header, totals)
        .with("sha256", totals.sha256());
  }

  /**
   * Surfaces write errors, such as a full disk or a closed pipe, that a {@link PrintStream}
   * swallows.
   */
  private static final class ErrorCheckingOutputStream extends OutputStream {
    private final PrintStream stream;

    ErrorCheckingOutputStream(PrintStream stream) {
      this.stream = stream;
    }

    @Override
    public void write(int one) throws IOException {
      write(new byte[] {(byte) one}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      stream.write(bytes, offset, length);
      if (stream.checkError()) {
        throw new IOException("cannot write to standard output: the dump is incomplete");
      }
    }
  }
}
