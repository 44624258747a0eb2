package io.curvefs.cli.trash;

import com.google.protobuf.ByteString;
import io.curvefs.cli.support.DurationFormat;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.support.PointInTime;
import io.curvefs.cli.support.TimeFormat;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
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
      TrashCommand.ListTrashCommand.class,
      TrashCommand.RestoreTrashCommand.class,
      TrashCommand.EmptyTrashCommand.class
    })
public final class TrashCommand {
  private TrashCommand() {}

  private static ByteString bytes(String path) {
    return ByteString.copyFrom(FileNameCodec.bytes(path));
  }

  private static TrashPathFinder tree(MetaClient meta) throws IOException {
    String name = meta.fileSystem().getName();
    if (meta.fileSystem().getTrashSeconds() == 0) {
      throw new IOException(
          "'%s' has no trash: 'curvefs fs set %s --trash 7d' enables it for future deletions"
              .formatted(name, name));
    }
    return new TrashPathFinder(new NamespaceClient(meta, MetaOptions.DEFAULTS));
  }

  private static String formatTotals(TrashTotals totals) {
    return "%d files (%s) and %d directories"
        .formatted(totals.files(), ByteSize.text(totals.bytes()), totals.directories());
  }

  @Command(
      name = "list",
      description = {
        "List deleted entries at or below a path, with deletion time, expiry and size.",
        "A deleted directory's size includes everything deleted inside it; list its path"
            + " to see those entries."
      })
  static final class ListTrashCommand extends FileSystemArgumentCommand {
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
        long retentionMillis = 1000L * meta.fileSystem().getTrashSeconds();
        TrashPathFinder tree = tree(meta);
        if (!json) {
          System.out.printf(
              "%-19s  %-19s %11s %9s  %s%n", "REMOVED", "KEPT UNTIL", "SIZE", "FILES", "PATH");
        }

        for (TrashEntry removed : tree.at(bytes(path))) {
          show(tree, removed, retentionMillis);
          if (removed.isDirectory()) {
            tree.visitChildren(removed, same -> showAll(tree, same, retentionMillis));
          }
        }
        tree.visitBelow(bytes(path), same -> showAll(tree, same, retentionMillis));
      }
      if (json) {
        JsonOutput.print(described);
      }
      return 0;
    }

    private void showAll(TrashPathFinder tree, List<TrashEntry> same, long retentionMillis)
        throws IOException {
      for (TrashEntry removed : same) {
        show(tree, removed, retentionMillis);
      }
    }

    private void show(TrashPathFinder tree, TrashEntry removed, long retentionMillis)
        throws IOException {
      TrashTotals totals = tree.totals(removed);
      Instant time = removed.deleted();
      Instant until = time.plusMillis(retentionMillis);
      if (!json) {
        System.out.printf(
            "%-19s  %-19s %11s %9d  %s%s%n",
            TimeFormat.LOCAL.format(time),
            TimeFormat.LOCAL.format(until),
            ByteSize.text(totals.bytes()),
            totals.files(),
            TerminalEscaper.escape(removed.text()),
            removed.isDirectory() ? "/" : "");
        return;
      }
      JsonObject entry = new JsonObject();
      entry.put("path", FileNameCodec.of(removed.path()));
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
            + " restored.",
        "Without --since, this includes entries that were deleted long before their directory."
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  curvefs trash restore train /images/a.jpg --meta HOST1:6700",
        "  curvefs trash restore train /run1 --since 10m --meta HOST1:6700   undo a recent rm -r",
        "  curvefs trash restore train /notes --to /old --meta HOST1:6700    if a new"
            + " /notes exists"
      })
  static final class RestoreTrashCommand extends FileSystemArgumentCommand {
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

    @Option(
        names = "--since",
        paramLabel = "TIME",
        description =
            "Only entries deleted at or after this time, such as 10m, '2 hours ago', 14:05,"
                + " yesterday or '2026-03-01 14:05:30'.")
    private @Nullable String sinceText;

    private Instant since = Instant.MIN;
    private int failures;

    @Override
    public Integer call() throws IOException {
      if (sinceText != null) {
        since = PointInTime.parse("--since", sinceText, ZonedDateTime.now(ZoneId.systemDefault()));
      }
      try (MetaClient meta = connect(name, "curvefs trash restore")) {
        TrashPathFinder tree = tree(meta);
        TrashRestorer restorer = new TrashRestorer(meta.trash(), since, this::reportFailure);
        for (String path : paths) {
          restore(tree, restorer, path);
        }
        System.out.println("restored " + formatTotals(restorer.restored()));
        if (sinceText == null) {
          restorer.times().lastRemoval().ifPresent(RestoreTrashCommand::suggestSince);
        }
      }
      return failures == 0 ? 0 : 1;
    }

    private static void suggestSince(DeletionTimes.LastRemoval last) {
      System.out.printf(
          "%d of them had been deleted before the last removal; --since '%s' restores only the last removal%n",
          last.earlier(), TimeFormat.LOCAL.format(last.start()));
    }

    private void restore(TrashPathFinder tree, TrashRestorer restorer, String path)
        throws IOException {
      InodeId directory = to == null ? null : directory(tree, to);
      List<TrashEntry> had =
          tree.at(bytes(path)).stream()
              .filter(removed -> inode == null || removed.inode().getId() == inode)
              .filter(removed -> !removed.deleted().isBefore(since))
              .toList();
      if (!had.isEmpty()) {
        TrashEntry last = had.get(0);
        restorer.restore(last, directory == null ? last.parent() : directory);
        return;
      }
      int[] found = {0};
      if (to == null && inode == null) {
        tree.visitBelow(
            bytes(path),
            same -> {
              if (!same.get(0).deleted().isBefore(since)) {
                found[0]++;
                restorer.restore(same.get(0), same.get(0).parent());
              }
            });
      }
      if (found[0] == 0) {
        failures++;
        System.err.println(
            "curvefs: %s %s: see 'curvefs trash list %s'"
                .formatted(
                    path,
                    sinceText == null
                        ? "is not in the trash"
                        : "has nothing in the trash that was deleted since "
                            + TimeFormat.LOCAL.format(since),
                    name));
      }
    }

    private static InodeId directory(TrashPathFinder tree, String path) throws IOException {
      try {
        return tree.directory(bytes(path));
      } catch (ErrorCodeException e) {
        throw new IOException("--to " + path + ": " + e.getMessage(), e);
      }
    }

    private void reportFailure(TrashEntry removed, ErrorCodeException reason) {
      failures++;
      System.err.println(
          "curvefs: "
              + TerminalEscaper.escape(removed.text())
              + (reason.errorCode() == ErrorCode.EEXIST
                  ? " already exists: use --to DIR to restore the deleted one into another directory"
                  : " cannot be restored: its directory was deleted too, or its retention period has"
                      + " expired; restore that directory first, or choose another with --to DIR"));
    }
  }

  @Command(name = "empty", description = "Permanently delete the trash at or below a path.")
  static final class EmptyTrashCommand extends FileSystemArgumentCommand {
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
      long age = olderThan == null ? 0 : 1000L * DurationFormat.seconds("--older-than", olderThan);
      try (MetaClient meta = connect(name, "curvefs trash empty")) {
        TrashPathFinder tree = tree(meta);
        TrashPurger emptier =
            new TrashPurger(
                meta.trash(),
                olderThan == null ? Long.MAX_VALUE : Instant.now().toEpochMilli() - age);
        TrashPathFinder.SameNameVisitor purge =
            same -> {
              for (TrashEntry removed : same) {
                tree.visitRecursively(removed, emptier::add);
              }
            };
        purge.visit(tree.at(bytes(path)));
        tree.visitBelow(bytes(path), purge);
        System.out.println("permanently deleted: " + formatTotals(emptier.finish()));
      }
      return 0;
    }
  }
}
