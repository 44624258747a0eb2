package io.curvefs.cli.inspect;

import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.UsageScan;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.SummarizeTree;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.UsageRecord;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows the size of a directory tree by subdirectory or by user. */
@Command(
    name = "summary",
    description = {
      "Show the size and file count of a tree by subdirectory or user, largest first.",
      "With a token, queries the metaservers, so no mount is needed. Without one, counts what you"
          + " may list in a mount, and exits with status 1 if a directory is unreadable.",
      "A file with several hard links counts once. With --by user, a second table shows the trash."
    })
public final class TreeSizeSummaryCommand extends PathArgumentCommand {
  private static final int DEPTH_MAX = 100;
  private static final int TOP_DEFAULT = 20;
  private static final int UNREADABLE_PATHS_MAX = 10_000;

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
      description = "Users, or subdirectories per directory, to show. Default: 20; all with --json")
  private @Nullable Integer top;

  @Option(
      names = "--by",
      paramLabel = "directory|user",
      defaultValue = "directory",
      description = "Divide the tree by subdirectory or by owner. Default: ${DEFAULT-VALUE}")
  private String by;

  @Option(
      names = "--unread",
      paramLabel = "DURATION",
      description =
          "Also show the files that nobody has read or modified for so long, such as 90d, and sort by their size. At least 2d, because a read updates the access time once a day.")
  private @Nullable String unread;

  private int unreadSeconds;

  private final TreeUsage total = new TreeUsage("");
  private final ProgressLine bars = new ProgressLine();
  private long unreadable;
  private TrashSummary trash = TrashSummary.NONE;

  /** The first of the unreadable directories. */
  private final List<String> unreadablePaths = new ArrayList<>();

  @Override
  public Integer call() throws IOException {
    if (depth < 0 || depth > DEPTH_MAX) {
      throw new IllegalArgumentException("option --depth=" + depth + " must be 0 to " + DEPTH_MAX);
    }
    if (!isByUser() && !by.equalsIgnoreCase("directory")) {
      throw new IllegalArgumentException("option --by=" + by + " must be directory or user");
    }
    if (isByUser() && depth > 1) {
      throw new IllegalArgumentException(
          "option --by user shows no subdirectories: omit --depth, or give a subdirectory as PATH");
    }
    int shownMax = top != null ? top : json ? Integer.MAX_VALUE : TOP_DEFAULT;
    if (shownMax < 1) {
      throw new IllegalArgumentException("option --top=" + top + " must be 1 or more");
    }
    unreadSeconds = unread == null ? 0 : DurationFormat.seconds("--unread", unread);
    if (unread != null && unreadSeconds < 2 * AccessTimes.PERIOD_SECONDS) {
      throw new IllegalArgumentException(
          "option --unread="
              + unread
              + " must be at least 2d: a read updates the access time only once a day");
    }
    MountedPath mounted = path == null ? detectMount(true) : null;
    try (bars;
        AdminClient client = mounted == null ? connect() : connectWithToken(mounted.mount())) {
      if (client != null) {
        scanWithToken(client);
      } else if (mounted != null) {
        scanInMount(mounted.path());
        if (showsTrash()) {
          trash = TrashSummary.inMount(mounted.path());
        }
      }
    }
    UsageReport report = new UsageReport(total, displayPath(path), shownMax, unread != null);
    if (json) {
      JsonObject described = new JsonObject().with("file_system", fileSystem());
      described.putAll(isByUser() ? report.usersToJson() : report.directoriesToJson());
      JsonOutput.print(
          described
              .withIf(showsTrash(), "trash_users", trash.toJson(shownMax))
              .with("unreadable_directories", unreadable)
              .with("unreadable_paths", unreadablePaths));
    } else {
      System.out.print(isByUser() ? report.usersTable() : report.directoriesTable());
      System.out.print(trash.text(shownMax));
    }
    return unreadable == 0 ? 0 : 1;
  }

  private boolean isByUser() {
    return by.equalsIgnoreCase("user");
  }

  private boolean showsTrash() {
    return isByUser() && unread == null;
  }

  private void add(UsageRecord record) {
    if (isByUser()) {
      total.addByUser(record);
    } else {
      total.addByDirectory(record, depth);
    }
    if (record.getUnreadable()) {
      reportUnreadable(FileNameCodec.of(record.getPath()));
    }
  }

  private void scanWithToken(AdminClient client) throws IOException {
    try {
      UncachedMetadataReader reads =
          new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem()));
      long unreadBefore =
          UsageScan.unreadBefore(reads.fileSystem(), unreadSeconds, WallClock.SYSTEM.now());
      new UsageScan(reads, JobCaller.ROOT, unreadBefore, this::add)
          .run(find(reads, path), bars::showTask, JobReservation.unlimited());
      if (showsTrash()) {
        trash = TrashSummary.withToken(this, reads, find(reads, path));
      }
    } catch (ErrorCodeException e) {
      throw suggestPathForm(e, "summary PATH");
    }
  }

  private void scanInMount(Path tree) throws IOException {
    SummarizeTree request = SummarizeTree.newBuilder().setUnreadSeconds(unreadSeconds).build();
    new JobResults<>(
            UsageRecord.parser(),
            this::add,
            counts -> bars.showTask("listing names", total.files() + total.directories(), 0))
        .query(
            tree,
            unread == null
                ? TreeRequest.newBuilder().setSummarize(request)
                : TreeRequest.newBuilder().setSummarizeUnread(request));
  }

  private void reportUnreadable(String relative) {
    String shown =
        relative.isEmpty() ? displayPath(path) : UsageReport.below(displayPath(path), relative);
    if (unreadable++ < UNREADABLE_PATHS_MAX) {
      unreadablePaths.add(shown);
    }
    bars.warn("cannot read directory " + shown + ": permission denied");
  }
}
