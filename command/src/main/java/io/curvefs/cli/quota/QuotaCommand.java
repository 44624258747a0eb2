package io.curvefs.cli.quota;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.snapshot.SnapshotLimits;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands that manage directory quotas. */
@Command(
    name = "quota",
    description = {
      "Limit the bytes and inodes of a file system or directory tree.",
      "Paths are relative to the root of the file system; / is the whole file system."
          + " An operation that would exceed a quota fails with 'Disk quota exceeded', or"
          + " with 'No space left on device' for the quota on /. See"
          + " docs/operating/maintenance.md for what is counted."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      QuotaCommand.SetQuotaCommand.class,
      GetQuotaCommand.class,
      QuotaCommand.ListQuotasCommand.class,
      QuotaCommand.RemoveQuotaCommand.class,
      QuotaCheckCommand.class
    })
public final class QuotaCommand {
  private QuotaCommand() {}

  private static boolean isOver(QuotaUse use) {
    Quota quota = use.getQuota();
    return (quota.getBytesMax() != 0 && use.getBytes() > quota.getBytesMax())
        || (quota.getInodesMax() != 0 && use.getInodes() > quota.getInodesMax());
  }

  static void print(Map<String, QuotaUse> uses, boolean isCounting) {
    TextTable table = new TextTable("PATH", "BYTES", "LIMIT", "INODES", "LIMIT", "");
    StringBuilder snapshots = new StringBuilder();
    uses.forEach(
        (path, use) -> {
          Quota quota = use.getQuota();
          table.row(
              path,
              ByteSize.text(use.getBytes()),
              quota.getBytesMax() == 0 ? "-" : ByteSize.text(quota.getBytesMax()),
              use.getInodes(),
              quota.getInodesMax() == 0 ? "-" : Long.toString(quota.getInodesMax()),
              isOver(use) ? "over" : "");
          if (quota.hasSnapshotBytesMax()) {
            snapshots.append(
                "users' snapshots in %s: %s, limit %s%n"
                    .formatted(
                        TerminalEscaper.escape(path),
                        ByteSize.text(use.getSnapshotBytes()),
                        ByteSize.text(quota.getSnapshotBytesMax())));
          }
        });
    System.out.print(table);
    System.out.print(snapshots);
    if (isCounting) {
      System.out.println("the metaservers are still counting: the totals may change");
    }
  }

  static JsonObject toJson(String path, QuotaUse use, boolean isCounting) {
    boolean limitsSnapshots = use.getQuota().hasSnapshotBytesMax();
    return new JsonObject()
        .with("path", path)
        .with("inode", use.getDirectory())
        .with("bytes", use.getBytes())
        .with("bytes_max", use.getQuota().getBytesMax())
        .with("inodes", use.getInodes())
        .with("inodes_max", use.getQuota().getInodesMax())
        .withIf(limitsSnapshots, "snapshot_bytes", use.getSnapshotBytes())
        .withIf(limitsSnapshots, "snapshot_bytes_max", use.getQuota().getSnapshotBytesMax())
        .with("over", isOver(use))
        .with("counting", isCounting);
  }

  @Command(
      name = "set",
      description = {
        "Set or change a directory's quota, and wait until its usage is counted.",
        "An omitted limit is unchanged; 0 removes that of --bytes or --inodes. Ctrl-C stops the wait, but"
            + " counting continues."
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  curvefs quota set train /users/ann --bytes 10G --inodes 100000 --meta HOST1:6700",
        "  curvefs quota set train / --bytes 50T --meta HOST1:6700    the whole file system"
      })
  static final class SetQuotaCommand extends AbstractQuotaCommand {
    @Parameters(index = "1", paramLabel = "PATH", description = "Path within the file system.")
    private String path;

    @Option(
        names = "--bytes",
        paramLabel = "SIZE",
        description = "Limit on the total length of all files, such as 10G.")
    private @Nullable String bytes;

    @Option(
        names = "--inodes",
        paramLabel = "N",
        description = "Limit on the number of files, directories and links.")
    private @Nullable Long inodes;

    @Option(
        names = "--snapshot-bytes",
        paramLabel = "SIZE|off",
        description =
            "Separate limit on the summed sizes of the snapshots that users take. 0 forbids them;"
                + " off removes the limit.")
    private @Nullable String snapshotBytes;

    @Override
    public Integer call() throws IOException {
      Long bytesMax = bytes == null ? null : ByteSize.parse("--bytes", bytes);
      Long snapshotBytesMax =
          snapshotBytes == null || snapshotBytes.equals("off")
              ? null
              : ByteSize.parse("--snapshot-bytes", snapshotBytes);
      if (bytesMax == null && inodes == null && snapshotBytes == null) {
        throw new IllegalArgumentException(
            "no limit given: pass --bytes SIZE, --inodes N or --snapshot-bytes SIZE");
      }
      if (inodes != null && inodes < 0) {
        throw new IllegalArgumentException("option --inodes must not be negative");
      }

      try (MetaClient meta = open("set")) {
        InodeId directory = directory(meta, path);
        Quota.Builder quota = namespace(meta).attributes(directory).extras().getQuota().toBuilder();
        if (bytesMax != null) {
          quota.setBytesMax(bytesMax);
        }
        if (inodes != null) {
          quota.setInodesMax(inodes);
        }
        if (snapshotBytesMax != null) {
          quota.setSnapshotBytesMax(snapshotBytesMax);
        } else if (snapshotBytes != null) {
          quota.clearSnapshotBytesMax();
        }
        new QuotaClient(meta).set(directory, quota.build());
        if (snapshotBytesMax != null) {
          try (ProgressLine progress = new ProgressLine()) {
            progress.show(
                "searching for existing snapshots; if interrupted, run the command again");
            SnapshotLimits.chargeExisting(namespace(meta), directory);
          }
        }

        QuotaUse use = requireQuota(awaitUsage(meta, directory).get(directory), path);
        print(Map.of(displayPath(path), use), false);
        if (isOver(use)) {
          System.out.println(
              TerminalEscaper.escape(displayPath(path))
                  + " is already over its quota: existing files are kept, but it cannot grow");
        }
      }
      return 0;
    }
  }

  @Command(name = "list", description = "List all quotas at or below a path.")
  static final class ListQuotasCommand extends AbstractQuotaCommand {
    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "PATH",
        defaultValue = "/",
        description = "Path within the file system. Default: ${DEFAULT-VALUE}")
    private String path;

    @Option(names = "--json", description = "Print JSON.")
    private boolean json;

    @Override
    public Integer call() throws IOException {
      try (MetaClient meta = open("list")) {
        directory(meta, path);
        String top = displayPath(path);
        QuotaUsageReport counted = fetchUsage(meta);
        DirectoryPathResolver paths = new DirectoryPathResolver(namespace(meta));
        Map<String, QuotaUse> uses = new TreeMap<>();
        for (Map.Entry<InodeId, QuotaUse> each : counted.uses().entrySet()) {
          ByteString found = paths.of(each.getKey());
          if (found != null
              && (top.equals("/") || (displayPath(found) + "/").startsWith(top + "/"))) {
            uses.put(displayPath(found), each.getValue());
          }
        }

        if (json) {
          JsonOutput.print(
              uses.entrySet().stream()
                  .map(each -> toJson(each.getKey(), each.getValue(), counted.isRecounting()))
                  .toList());
        } else if (uses.isEmpty()) {
          System.out.println("no quotas at or below " + TerminalEscaper.escape(top));
        } else {
          print(uses, counted.isRecounting());
        }
      }
      return 0;
    }
  }

  @Command(
      name = "remove",
      description = "Remove a directory's quota. Quotas above and below it are kept.")
  static final class RemoveQuotaCommand extends AbstractQuotaCommand {
    @Parameters(index = "1", paramLabel = "PATH", description = "Path within the file system.")
    private String path;

    @Override
    public Integer call() throws IOException {
      try (MetaClient meta = open("remove")) {
        InodeId directory = directory(meta, path);
        requireQuota(fetchUsage(meta).uses().get(directory), path);
        new QuotaClient(meta).set(directory, null);
      }
      System.out.println(TerminalEscaper.escape(displayPath(path)) + " no longer has a quota");
      return 0;
    }
  }
}
