package io.curvefs.cli.trash;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.PointInTime;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.cli.tree.MountedTrash;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.trash.TrashRestoreJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.TrashListing;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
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
      "After a file system name, paths are relative to its root. Files in the trash use"
          + " space; when volumes are full, the oldest are purged early."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      TrashCommand.ListTrashCommand.class,
      TrashCommand.RestoreTrashCommand.class,
      EmptyTrashCommand.class,
      TrashRetentionCommand.class
    })
public final class TrashCommand {
  private TrashCommand() {}

  private static TrashPathFinder tree(MetaClient meta) throws IOException {
    return new TrashPathFinder(
        new NamespaceClient(meta, MetaOptions.DEFAULTS), meta, TrashScope.ALL);
  }

  static String formatTotals(TrashTotals totals) {
    return "%d files (%s) and %d directories"
        .formatted(totals.files(), ByteSize.text(totals.bytes()), totals.directories());
  }

  /** Connects with a token. If there is none, the error names the form that needs none. */
  static MetaClient connect(MetaServerRequestCommand command, String name, String verb)
      throws IOException {
    try {
      return command.connect(name, "curvefs trash " + verb);
    } catch (ErrorCodeException e) {
      throw MetaServerRequestCommand.suggestPathForm(e, "trash " + verb + " PATH");
    }
  }

  @Command(
      name = "list",
      customSynopsis = "curvefs trash list [OPTIONS] (PATH | NAME [PATH])",
      description = {
        "List deleted entries at or below a path: when and by whom they were deleted, their"
            + " expiry and size.",
        "With a path in a mount, no token is needed: you see what you deleted or owned, and"
            + " root sees everything.",
        "A deleted directory's size includes everything deleted inside it; list its path"
            + " to see those entries."
      })
  static final class ListTrashCommand extends MetaServerRequestCommand {
    private static final String COLUMNS = "%-19s  %-19s %11s %9s  %-7s  %-15s  %-18s  %s%n";

    @Parameters(
        index = "0",
        paramLabel = "PATH|NAME",
        description = "Path in a mount, such as . or ./data, or a file system name.")
    private String first;

    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "PATH",
        description = "After a name: path within the file system. Default: /")
    private @Nullable String path;

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    private final List<JsonObject> described = new ArrayList<>();
    private boolean hasHeader;

    @Override
    public Integer call() throws IOException {
      if (isPath(first)) {
        List<String> paths = path == null ? List.of(first) : List.of(first, path);
        MountedTrash.of(paths, null, TrashSelection.getDefaultInstance()).list(this::show);
      } else {
        try (MetaClient meta = TrashCommand.connect(this, first, "list")) {
          tree(meta)
              .list(
                  FileNameCodec.byteString(path == null ? "/" : path),
                  (found, line) -> show(FileNameCodec.of(found), line));
        }
      }
      if (json) {
        JsonOutput.print(described);
      } else {
        printHeaderOnce();
      }
      return 0;
    }

    private void printHeaderOnce() {
      if (!hasHeader) {
        hasHeader = true;
        System.out.printf(
            COLUMNS, "REMOVED", "KEPT UNTIL", "SIZE", "FILES", "UID", "HOST", "JOB", "PATH");
      }
    }

    private static String orDash(String text) {
      return text.isEmpty() ? "-" : TerminalEscaper.escape(text);
    }

    private void show(String found, TrashListing line) {
      Instant time = Instant.ofEpochMilli(line.getRemovedMillis());
      Instant until = Instant.ofEpochMilli(line.getKeptUntilMillis());
      Deleter deleter = line.getDeleter();
      long uid = Integer.toUnsignedLong(deleter.getUid());
      if (!json) {
        printHeaderOnce();
        System.out.printf(
            COLUMNS,
            TimeFormat.LOCAL.format(time),
            TimeFormat.LOCAL.format(until),
            ByteSize.text(line.getBytes()),
            line.getFiles(),
            deleter.hasUid() ? Long.toString(uid) : "unknown",
            orDash(deleter.getHost()),
            orDash(deleter.getJob()),
            TerminalEscaper.escape(found) + (line.getType() == FileType.DIRECTORY ? "/" : ""));
        return;
      }
      described.add(
          new JsonObject()
              .with("path", found)
              .with("type", line.getType().name().toLowerCase(Locale.ROOT))
              .with("inode", line.getInode())
              .with("removed", time.toString())
              .with("kept_until", until.toString())
              .with("files", line.getFiles())
              .with("directories", line.getDirectories())
              .with("bytes", line.getBytes())
              .withIf(deleter.hasUid(), "uid", uid)
              .withIf(!deleter.getHost().isEmpty(), "host", deleter.getHost())
              .withIf(!deleter.getJob().isEmpty(), "job", deleter.getJob()));
    }
  }

  @Command(
      name = "restore",
      customSynopsis = "curvefs trash restore [OPTIONS] [NAME] PATH...",
      description = {
        "Restore a deleted file, or a directory with everything deleted inside it.",
        "With paths in a mount, no token is needed: you restore what you deleted, with your"
            + " permissions.",
        "If several entries had the same name, the most recently deleted one is"
            + " restored. For a directory that exists, the entries deleted below it are"
            + " restored, or else those of the last deleted directory with its path. Missing"
            + " parent directories are added.",
        "Without --since, this includes entries that were deleted long before their directory."
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  curvefs trash restore /mnt/train/images/a.jpg",
        "  curvefs trash restore ./run1 --since 10m   undo a recent rm -r",
        "  curvefs trash restore train /notes --to /old --meta HOST1:6700    if a new"
            + " /notes exists"
      })
  static final class RestoreTrashCommand extends MetaServerRequestCommand {
    @Parameters(
        arity = "1..*",
        paramLabel = "[NAME] PATH",
        description =
            "Paths in a mount, or a file system name and paths within it. The first of several"
                + " arguments is a name unless it has a slash.")
    private List<String> arguments;

    @Option(
        names = "--to",
        paramLabel = "DIR",
        description = "Restore into this directory, under the same name.")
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

    private final TrashSelection.Builder selection = TrashSelection.newBuilder();
    private final ProgressLine line = new ProgressLine();
    private Map<String, Long> totals = Map.of();
    private int failures;

    @Override
    public Integer call() throws IOException {
      if (sinceText != null) {
        ZonedDateTime now = ZonedDateTime.now(ZoneId.systemDefault());
        selection.setSinceMillis(PointInTime.parse("--since", sinceText, now).toEpochMilli());
      }
      if (inode != null) {
        selection.setInode(inode);
      }
      try {
        if (arguments.size() == 1 || isPath(arguments.get(0))) {
          restoreInMount();
        } else {
          restoreWithToken(arguments.get(0), arguments.subList(1, arguments.size()));
        }
      } catch (IOException e) {
        if (totals.isEmpty()) {
          throw e;
        }
        throw new IOException(
            "%s (%s before that; run the command again for the rest)"
                .formatted(e.getMessage(), restored()),
            e);
      }
      System.out.println(restored());
      if (sinceText == null && totals.containsKey(TrashRestoreJob.LAST_REMOVAL)) {
        System.out.printf(
            "%d of them had been deleted before the last removal; --since '%s' restores only the"
                + " last removal%n",
            count(TrashRestoreJob.EARLIER),
            TimeFormat.LOCAL.format(Instant.ofEpochSecond(count(TrashRestoreJob.LAST_REMOVAL))));
      }
      return failures == 0 ? 0 : 1;
    }

    /** Runs the job in this process. */
    private void restoreWithToken(String name, List<String> paths) throws IOException {
      paths.forEach(path -> selection.addPaths(FileNameCodec.byteString(path)));
      if (to != null) {
        selection.setTo(FileNameCodec.byteString(to));
      }
      NestedPaths nested = new NestedPaths(selection.getPathsList());
      TreeJobContext job = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 1);
      try (MetaClient meta = TrashCommand.connect(this, name, "restore")) {
        NamespaceClient namespace = new NamespaceClient(meta, MetaOptions.DEFAULTS);
        TrashPathFinder finder = new TrashPathFinder(namespace, meta, TrashScope.ALL);
        new TrashRestoreJob(namespace, meta, null, selection.build())
            .run(
                job,
                finder,
                (path, reason) -> {
                  if (!(mayBeRestored(nested, path, reason.code()) && finder.exists(path))) {
                    reportFailure(FileNameCodec.of(path), reason.code(), name);
                  }
                });
      } finally {
        totals = job.progress().getCountsMap();
      }
    }

    private void restoreInMount() throws IOException {
      MountedTrash trash = MountedTrash.of(arguments, to, selection.build());
      List<MountedTrash> parts = trash.parts();
      NestedPaths nested = new NestedPaths(trash.selection().getPathsList());
      JobReport report =
          new JobReport() {
            @Override
            public void progressed() {
              totals = new HashMap<>(counts);
              if (parts.size() > 1) {
                totals.remove(TrashRestoreJob.LAST_REMOVAL); // each job knows only its own
              }
              progress.show(restored());
            }

            @Override
            public void received(TreeProblem problem) {
              ByteString path = problem.getPath();
              if (!(mayBeRestored(nested, path, problem.getErrno()) && trash.exists(path))) {
                reportFailure(
                    trash.pathOf(path), problem.getErrno(), FileNameCodec.of(trash.directory()));
              }
            }
          };
      for (MountedTrash part : parts) {
        part.restore(report);
      }
    }

    /** Whether another path of this command can have taken a failed one out of the trash. */
    private static boolean mayBeRestored(NestedPaths nested, ByteString path, int errno) {
      return errno == ErrorCode.ENODATA.code() && nested.contains(path);
    }

    private long count(String name) {
      return totals.getOrDefault(name, 0L);
    }

    private String restored() {
      return "restored "
          + formatTotals(
              new TrashTotals(
                  count(TrashRestoreJob.FILES),
                  count(TrashRestoreJob.DIRECTORIES),
                  count(TrashRestoreJob.BYTES)));
    }

    /** Prints a failure; {@code listed} is the argument of the suggested {@code trash list}. */
    private void reportFailure(String path, int errno, String listed) {
      failures++;
      line.warn(path + " " + reason(errno, listed));
    }

    private String reason(int errno, String listed) {
      if (errno == ErrorCode.ENODATA.code()) {
        return "%s%s: see 'curvefs trash list %s'"
            .formatted(
                sinceText == null
                    ? "is not in the trash"
                    : "has nothing in the trash that was deleted since "
                        + TimeFormat.LOCAL.format(Instant.ofEpochMilli(selection.getSinceMillis())),
                isPath(listed) ? ", or another user deleted it" : "",
                listed);
      }
      if (errno == ErrorCode.EACCES.code()) {
        return "cannot be restored: permission denied; you need the permissions to move it from"
            + " its former directory to its destination";
      }
      return errno == ErrorCode.EEXIST.code()
          ? "already exists: use --to DIR to restore the deleted one into another directory"
          : "cannot be restored: its directory was deleted too, or its retention period has"
              + " expired; restore that directory first, or choose another with --to DIR";
    }
  }
}
