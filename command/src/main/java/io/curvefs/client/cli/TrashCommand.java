package io.curvefs.client.cli;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.Printable;
import io.curvefs.client.text.RawText;
import io.curvefs.client.trash.Emptier;
import io.curvefs.client.trash.Removed;
import io.curvefs.client.trash.RemovedTotals;
import io.curvefs.client.trash.Restorer;
import io.curvefs.client.trash.TrashTree;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands that list, restore and purge deleted files. */
@Command(
    name = "trash",
    description = {
      "List, restore and purge deleted files.",
      "The trash keeps a file or directory when its last link is removed by rm, rmdir"
          + " or a rename over it. Set the retention period with 'curvefs fs create' or"
          + " 'curvefs fs set' (--trash 7d).",
      "Paths are relative to the root of the file system. Files in the trash use"
          + " space; when volumes are full, the oldest are purged early."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      TrashCommand.ListAll.class,
      TrashCommand.Restore.class,
      TrashCommand.Empty.class
    })
final class TrashCommand {
  private TrashCommand() {}

  private static ByteString bytes(String path) {
    return ByteString.copyFrom(RawText.bytes(path));
  }

  private static TrashTree tree(MetaClient meta) throws IOException {
    String name = meta.fileSystem().getName();
    if (meta.fileSystem().getTrashSeconds() == 0) {
      throw new IOException(
          "'%s' has no trash: 'curvefs fs set %s --trash 7d' enables it for future deletions"
              .formatted(name, name));
    }
    return new TrashTree(new NamespaceClient(meta, MetaOptions.DEFAULTS));
  }

  private static String said(RemovedTotals totals) {
    return "%d files (%s) and %d directories"
        .formatted(totals.files(), ByteSize.text((double) totals.bytes()), totals.directories());
  }

  @Command(
      name = "list",
      description = {
        "List deleted entries at or below a path, with deletion time, expiry and size.",
        "A deleted directory's size includes everything deleted inside it; list its path"
            + " to see those entries."
      })
  static final class ListAll extends FileSystemCommand {
    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "PATH",
        defaultValue = "/",
        description = "Path within the file system. Default: ${DEFAULT-VALUE}")
    private String path;

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    private final List<JsonObject> described = new ArrayList<>();

    @Override
    public Integer call() throws IOException {
      try (MetaClient meta = connect(name, "curvefs trash list")) {
        long kept = 1000L * meta.fileSystem().getTrashSeconds();
        TrashTree tree = tree(meta);
        if (!json) {
          System.out.printf(
              "%-19s  %-19s %11s %9s  %s%n", "REMOVED", "KEPT UNTIL", "SIZE", "FILES", "PATH");
        }

        for (Removed removed : tree.at(bytes(path))) {
          show(tree, removed, kept);
          if (removed.isDirectory()) {
            tree.inside(removed, same -> showAll(tree, same, kept));
          }
        }
        tree.below(bytes(path), same -> showAll(tree, same, kept));
      }
      if (json) {
        Json.print(described);
      }
      return 0;
    }

    private void showAll(TrashTree tree, List<Removed> same, long kept) throws IOException {
      for (Removed removed : same) {
        show(tree, removed, kept);
      }
    }

    private void show(TrashTree tree, Removed removed, long kept) throws IOException {
      RemovedTotals totals = tree.totals(removed);
      Instant time = Instant.ofEpochMilli(removed.inode().getTrashed().getTime());
      Instant until = time.plusMillis(kept);
      if (!json) {
        System.out.printf(
            "%-19s  %-19s %11s %9d  %s%s%n",
            TimeFormat.LOCAL.format(time),
            TimeFormat.LOCAL.format(until),
            ByteSize.text((double) totals.bytes()),
            totals.files(),
            Printable.of(removed.text()),
            removed.isDirectory() ? "/" : "");
        return;
      }
      JsonObject entry = new JsonObject();
      entry.put("path", RawText.of(removed.path().toByteArray()));
      entry.put("type", removed.inode().getType().name().toLowerCase(Locale.ROOT));
      entry.put("inode", removed.inode().getId());
      entry.put("removed", time.toString());
      entry.put("kept_until", until.toString());
      entry.put("files", totals.files());
      entry.put("directories", totals.directories());
      entry.put("bytes", totals.bytes());
      described.add(entry);
    }
  }

  @Command(
      name = "restore",
      description = {
        "Restore a deleted file, or a directory with everything deleted inside it.",
        "If several entries had the same name, the most recently deleted one is"
            + " restored. For a directory that still exists, the entries deleted below it are"
            + " restored."
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  curvefs trash restore train /images/a.jpg --meta HOST1:6700",
        "  curvefs trash restore train /notes --to /old --meta HOST1:6700    if a new"
            + " /notes exists"
      })
  static final class Restore extends FileSystemCommand {
    @Parameters(
        index = "1",
        arity = "1..*",
        paramLabel = "PATH",
        description = "Path within the file system.")
    private List<String> paths;

    @Option(
        names = "--to",
        paramLabel = "DIR",
        description = "Restore into this directory of the file system, under the same name.")
    private @Nullable String to;

    @Option(
        names = "--inode",
        paramLabel = "NUMBER",
        description =
            "Choose among entries with the same name; 'list --json' shows their inode numbers.")
    private @Nullable Long inode;

    private int left;

    @Override
    public Integer call() throws IOException {
      try (MetaClient meta = connect(name, "curvefs trash restore")) {
        TrashTree tree = tree(meta);
        Restorer restorer = new Restorer(meta.trash(), this::left);
        for (String path : paths) {
          restore(tree, restorer, path);
        }
        System.out.println("restored " + said(restorer.restored()));
      }
      return left == 0 ? 0 : 1;
    }

    private void restore(TrashTree tree, Restorer restorer, String path) throws IOException {
      InodeId directory = to == null ? null : directory(tree, to);
      List<Removed> had =
          tree.at(bytes(path)).stream()
              .filter(removed -> inode == null || removed.inode().getId() == inode)
              .toList();
      if (!had.isEmpty()) {
        Removed last = had.get(0);
        restorer.restore(last, directory == null ? last.parent() : directory);
        return;
      }
      int[] found = {0};
      if (to == null && inode == null) {
        tree.below(
            bytes(path),
            same -> {
              found[0]++;
              restorer.restore(same.get(0), same.get(0).parent());
            });
      }
      if (found[0] == 0) {
        left++;
        System.err.println(
            "curvefs: %s is not in the trash: see 'curvefs trash list %s'".formatted(path, name));
      }
    }

    private static InodeId directory(TrashTree tree, String path) throws IOException {
      try {
        return tree.directory(bytes(path));
      } catch (RefusedException e) {
        throw new IOException("--to " + path + ": " + e.getMessage(), e);
      }
    }

    private void left(Removed removed, RefusedException reason) {
      left++;
      System.err.println(
          "curvefs: "
              + Printable.of(removed.text())
              + (reason.refusal() == Refusal.EEXIST
                  ? " already exists: use --to DIR to restore the deleted one into another directory"
                  : " cannot be restored: its directory was deleted too, or its retention period has"
                      + " expired; restore that directory first, or choose another with --to DIR"));
    }
  }

  @Command(name = "empty", description = "Permanently delete the trash at or below a path.")
  static final class Empty extends FileSystemCommand {
    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "PATH",
        defaultValue = "/",
        description = "Path within the file system. Default: ${DEFAULT-VALUE}")
    private String path;

    @Option(
        names = "--older-than",
        paramLabel = "TIME",
        description = "Only entries deleted longer ago than this, such as 12h or 7d.")
    private @Nullable String olderThan;

    @Override
    public Integer call() throws IOException {
      long age = olderThan == null ? 0 : 1000L * TimeSpan.seconds("--older-than", olderThan);
      try (MetaClient meta = connect(name, "curvefs trash empty")) {
        TrashTree tree = tree(meta);
        Emptier emptier =
            new Emptier(
                meta.trash(),
                olderThan == null ? Long.MAX_VALUE : Instant.now().toEpochMilli() - age);
        TrashTree.NameVisitor letGo =
            same -> {
              for (Removed removed : same) {
                tree.whole(removed, emptier::add);
              }
            };
        letGo.visit(tree.at(bytes(path)));
        tree.below(bytes(path), letGo);
        System.out.println("permanently deleted: " + said(emptier.end()));
      }
      return 0;
    }
  }
}
