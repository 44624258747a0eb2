package io.curvefs.cli.snapshot;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotSpaceJob;
import io.curvefs.proto.MeasureSnapshot;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotSpace;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Lists the snapshots of a tree. Also works on a read-only mount. */
@Command(
    name = "list",
    description = "List the snapshots of a directory, oldest first.",
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs snapshot list /mnt/train/imagenet",
      "  curvefs snapshot list -r --freed /mnt/train"
    })
public final class SnapshotListCommand implements Callable<Integer> {
  /** By snapshot directory, then oldest first. */
  private static final Comparator<Map.Entry<Path, SnapshotInfo>> ORDER =
      Map.Entry.<Path, SnapshotInfo>comparingByKey(
              Comparator.comparing(top -> top.resolveSibling("")))
          .thenComparing(Map.Entry.comparingByValue(SnapshotDirectory.OLDEST_FIRST));

  @Parameters(paramLabel = "DIR", description = "Directory in a mount. It need not exist any more.")
  private String directory;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Option(
      names = {"-r", "--recursive"},
      description =
          "Also list all snapshots below DIR. Exits with 1 if a directory could not be searched.")
  private boolean recursive;

  @Option(
      names = "--freed",
      description =
          "Also show what deleting only that snapshot would free. Reads the metadata of all its files.")
  private boolean showsFreed;

  @Override
  public Integer call() throws IOException {
    SnapshotSource source = SnapshotSource.ofTreeOrSnapshots(directory);
    List<JsonObject> objects = new ArrayList<>();
    TextTable table =
        showsFreed
            ? new TextTable("NAME", "CREATED", "UID", "FILES", "SIZE", "FREED", "PATH")
            : new TextTable("NAME", "CREATED", "UID", "FILES", "SIZE", "PATH");
    Map<Path, SnapshotInfo> found = new HashMap<>();
    for (SnapshotInfo info : read(source)) {
      found.put(source.snapshot(FileNameCodec.of(info.getName())), info);
    }
    // DIR as given, which may be the directory that holds the snapshots.
    Path top = SnapshotSource.of(directory).tree();
    boolean isComplete =
        !recursive || !Files.isDirectory(top) || new SnapshotSearch(top, found).search();
    for (Map.Entry<Path, SnapshotInfo> snapshot :
        found.entrySet().stream().sorted(ORDER).toList()) {
      SnapshotInfo info = snapshot.getValue();
      String name = FileNameCodec.of(info.getName());
      String path = FileNameCodec.of(snapshot.getKey());
      long creator = Integer.toUnsignedLong(info.getCreator());
      JsonObject described =
          new JsonObject()
              .with("name", name)
              .with("path", path)
              .with("created", TimeFormat.instant(info.getTime()).toString())
              .with("creator_uid", creator)
              .with("files", info.getFiles())
              .with("directories", info.getDirectories())
              .with("bytes", info.getBytes());
      List<Object> cells =
          new ArrayList<>(
              List.of(
                  TerminalEscaper.escape(name),
                  TimeFormat.LOCAL.format(TimeFormat.instant(info.getTime())),
                  creator,
                  info.getFiles(),
                  ByteSize.text(info.getBytes())));
      if (showsFreed) {
        Long freed = freedBytes(snapshot.getKey(), info);
        if (freed != null) {
          described.with("freed_bytes", freed);
        }
        cells.add(freed == null ? "-" : ByteSize.text(freed));
      }
      cells.add(TerminalEscaper.escape(path));
      objects.add(described);
      table.row(cells.toArray());
    }
    if (json) {
      JsonOutput.print(objects);
    } else if (objects.isEmpty()) {
      System.out.println(TerminalEscaper.escape(directory) + " has no snapshots");
      if (!recursive) {
        System.err.println("curvefs: add --recursive to find the snapshots of its subdirectories");
      }
    } else {
      System.out.print(table);
    }
    return isComplete ? 0 : 1;
  }

  /** Returns null if the caller may not know it, or the snapshot was deleted meanwhile. */
  private static @Nullable Long freedBytes(Path snapshot, SnapshotInfo info) throws IOException {
    List<SnapshotSpace> results = new ArrayList<>();
    String task = "measuring " + TerminalEscaper.escape(FileNameCodec.of(info.getName()));
    try (ProgressLine progress = new ProgressLine()) {
      new JobResults<>(
              SnapshotSpace.parser(),
              results::add,
              counts ->
                  progress.showTask(
                      task, counts.getOrDefault(SnapshotSpaceJob.FILES, 0L), info.getFiles()))
          .query(
              snapshot,
              TreeRequest.newBuilder().setMeasureSnapshot(MeasureSnapshot.getDefaultInstance()));
    } catch (IOException e) {
      if (!Files.notExists(snapshot)) {
        throw e;
      }
      return null;
    }
    return results.get(0).hasFreedBytes() ? Long.valueOf(results.get(0).getFreedBytes()) : null;
  }

  private List<SnapshotInfo> read(SnapshotSource source) throws IOException {
    List<SnapshotInfo> found = new ArrayList<>();
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(source.snapshots())) {
      for (Path entry : entries) {
        if (!Files.isSymbolicLink(entry)) {
          SnapshotInfo info = TreeJobHandle.snapshotInfo(entry);
          if (FileNameCodec.of(info.getName()).equals(FileNameCodec.of(entry.getFileName()))) {
            found.add(info);
          }
        }
      }
    } catch (NoSuchFileException e) {
      if (!Files.isDirectory(source.tree())) {
        throw new IOException(directory + ": no such directory, and no snapshots of one", e);
      }
    }
    return found;
  }
}
