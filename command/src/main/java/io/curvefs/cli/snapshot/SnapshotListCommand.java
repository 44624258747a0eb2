package io.curvefs.cli.snapshot;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.proto.SnapshotInfo;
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
      "  curvefs snapshot list -r /mnt/train"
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

  @Override
  public Integer call() throws IOException {
    SnapshotSource source = SnapshotSource.ofTreeOrSnapshots(directory);
    List<JsonObject> objects = new ArrayList<>();
    TextTable table = new TextTable("NAME", "CREATED", "UID", "FILES", "SIZE", "PATH");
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
      objects.add(
          new JsonObject()
              .with("name", name)
              .with("path", path)
              .with("created", TimeFormat.instant(info.getTime()).toString())
              .with("creator_uid", creator)
              .with("files", info.getFiles())
              .with("directories", info.getDirectories())
              .with("bytes", info.getBytes()));
      table.row(
          TerminalEscaper.escape(name),
          TimeFormat.LOCAL.format(TimeFormat.instant(info.getTime())),
          creator,
          info.getFiles(),
          ByteSize.text(info.getBytes()),
          TerminalEscaper.escape(path));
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
