package io.curvefs.cli.inspect;

import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.text.ByteSize;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows the size of a directory tree by subdirectory. */
@Command(
    name = "summary",
    description = {
      "Show the size and file count of a tree by subdirectory, largest first.",
      "Queries the metaservers, so no mount is needed. A file with several hard links"
          + " counts once; the trash is not counted."
    })
public final class TreeSizeSummaryCommand extends PathArgumentCommand {
  private static final int DEPTH_MAX = 100;
  private static final int TOP_DEFAULT = 20;

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "Path within the file system. Default: /")
  private @Nullable String path;

  @Option(
      names = {"-d", "--depth"},
      paramLabel = "N",
      defaultValue = "1",
      description = "Levels of subdirectories to show. Default: ${DEFAULT-VALUE}")
  private int depth;

  @Option(
      names = "--top",
      paramLabel = "N",
      description = "Subdirectories to show per directory. Default: 20; all with --json")
  private @Nullable Integer top;

  private boolean showsImported;

  @Override
  public Integer call() throws IOException {
    if (depth < 0 || depth > DEPTH_MAX) {
      throw new IllegalArgumentException("option --depth=" + depth + " must be 0 to " + DEPTH_MAX);
    }
    int shownMax = top != null ? top : json ? Integer.MAX_VALUE : TOP_DEFAULT;
    if (shownMax < 1) {
      throw new IllegalArgumentException("option --top=" + top + " must be 1 or more");
    }
    if (path == null) {
      detectMount(true);
    }
    TreeUsage sums;
    try (AdminClient client = connect();
        ProgressLine bars = new ProgressLine()) {
      UncachedMetadataReader reads =
          new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem()));
      sums = TreeUsage.of(reads, find(reads, path), depth, bars::showTask);
      showsImported = sums.importedBytes() > 0;
    }
    if (json) {
      JsonObject described = new JsonObject().with("file_system", fileSystem());
      described.putAll(toJson(sums, displayPath(path), shownMax));
      JsonOutput.print(described);
    } else {
      TextTable table =
          showsImported
              ? new TextTable("SIZE", "ALLOCATED", "IMPORTED", "FILES", "DIRECTORIES", "PATH")
              : new TextTable("SIZE", "ALLOCATED", "FILES", "DIRECTORIES", "PATH");
      addRows(table, sums, displayPath(path), shownMax);
      System.out.print(table);
    }
    return 0;
  }

  private static String below(String directory, String name) {
    return directory.endsWith("/") ? directory + name : directory + "/" + name;
  }

  private static JsonObject toJson(TreeUsage sums, String path, int shownMax) {
    return new JsonObject()
        .with("path", path)
        .with("size_bytes", sums.bytes())
        .with("allocated_bytes", sums.allocatedBytes())
        .with("imported_bytes", sums.importedBytes())
        .with("files", sums.files())
        .with("directories", sums.directories())
        .with(
            "subdirectories",
            sums.subdirectories().stream()
                .limit(shownMax)
                .map(each -> toJson(each, below(path, each.name()), shownMax))
                .toList());
  }

  private void addRows(TextTable table, TreeUsage sums, String path, int shownMax) {
    addRow(table, List.of(sums), path);
    List<TreeUsage> all = sums.subdirectories();
    all.stream()
        .limit(shownMax)
        .forEach(each -> addRows(table, each, below(path, each.name()), shownMax));
    if (all.size() > shownMax) {
      addRow(
          table,
          all.subList(shownMax, all.size()),
          "(%d more in %s)".formatted(all.size() - shownMax, path));
    }
  }

  private void addRow(TextTable table, List<TreeUsage> some, String path) {
    List<Object> cells = new ArrayList<>();
    cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::bytes).sum()));
    cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::allocatedBytes).sum()));
    if (showsImported) {
      cells.add(ByteSize.text(some.stream().mapToDouble(TreeUsage::importedBytes).sum()));
    }
    cells.add(some.stream().mapToLong(TreeUsage::files).sum());
    cells.add(some.stream().mapToLong(TreeUsage::directories).sum());
    cells.add(path);
    table.row(cells.toArray());
  }
}
