package io.curvefs.cli.quota;

import com.google.protobuf.ByteString;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Parent of the commands that manage quotas. */
@Command(
    name = "quota",
    description = {
      "Limit the bytes and inodes of a file system, directory tree, user or group.",
      "Paths are relative to the root of the file system; / is the whole file system."
          + " An operation that would exceed a quota fails with 'Disk quota exceeded', or"
          + " with 'No space left on device' for the quota on /. See"
          + " docs/operating/maintenance.md for what is counted."
    },
    synopsisSubcommandLabel = "COMMAND",
    subcommands = {
      SetQuotaCommand.class,
      GetQuotaCommand.class,
      QuotaCommand.ListQuotasCommand.class,
      QuotaCommand.RemoveQuotaCommand.class,
      QuotaCheckCommand.class
    })
public final class QuotaCommand {
  private QuotaCommand() {}

  static boolean isOver(QuotaUse use) {
    Quota quota = use.getQuota();
    return (quota.getBytesMax() != 0 && use.getBytes() > quota.getBytesMax())
        || (quota.getInodesMax() != 0 && use.getInodes() > quota.getInodesMax());
  }

  static void print(String heading, Map<String, QuotaUse> uses, boolean isCounting) {
    TextTable table = new TextTable(heading, "BYTES", "LIMIT", "INODES", "LIMIT", "");
    StringBuilder snapshots = new StringBuilder();
    uses.forEach(
        (path, use) -> {
          Quota quota = use.getQuota();
          boolean hasUsage = !use.getOwner().equals(QuotaOwners.DEFAULT_USER);
          table.row(
              path,
              hasUsage ? ByteSize.text(use.getBytes()) : "-",
              quota.getBytesMax() == 0 ? "-" : ByteSize.text(quota.getBytesMax()),
              hasUsage ? Long.toString(use.getInodes()) : "-",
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
    return withUsage(
        new JsonObject().with("path", path).with("inode", use.getDirectory()), use, isCounting);
  }

  static JsonObject withUsage(JsonObject subject, QuotaUse use, boolean isCounting) {
    boolean limitsSnapshots = use.getQuota().hasSnapshotBytesMax();
    return subject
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
      name = "list",
      description = "List all quotas at or below a path, or those of users and groups.")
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

    @Option(
        names = "--owners",
        description = "List the usage and limits of all users and groups instead.")
    private boolean owners;

    @Override
    public Integer call() throws IOException {
      if (owners) {
        listOwners();
        return 0;
      }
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
          print("PATH", uses, counted.isRecounting());
        }
        if (!json && meta.fileSystem().getOwnerQuotas()) {
          System.out.println("--owners lists the quotas of users and groups");
        }
      }
      return 0;
    }

    private void listOwners() throws IOException {
      if (!displayPath(path).equals("/")) {
        throw new IllegalArgumentException(
            "--owners takes no PATH: 'curvefs summary --by user' shows the usage in a directory");
      }
      OwnerUsage usage;
      try (MetaClient meta = open("list")) {
        usage = fetchOwners(meta);
      }
      Set<QuotaOwner> all = usage.stored().keySet();
      OwnerQuotaReport report = new OwnerQuotaReport(all);
      if (json) {
        JsonOutput.print(all.stream().map(owner -> report.toJson(usage, owner)).toList());
      } else if (all.isEmpty()) {
        System.out.println("no quotas of users or groups");
      } else {
        report.print(usage, all);
      }
    }
  }

  @Command(
      name = "remove",
      description = {
        "Remove the quota of a directory, user or group.",
        "Quotas above and below a directory are kept. A user then has the default, if there is one."
      })
  static final class RemoveQuotaCommand extends AbstractQuotaCommand {
    @Parameters(
        index = "1",
        arity = "0..1",
        paramLabel = "PATH",
        description = "Path within the file system.")
    private @Nullable String path;

    @Mixin private QuotaOwnerOptions owners = new QuotaOwnerOptions();

    @Override
    public Integer call() throws IOException {
      QuotaOwner owner = owners.select(path);
      String said = owner == null ? remove(QuotaOwnerOptions.requirePath(path)) : remove(owner);
      awaitMounts();
      System.out.println(TerminalEscaper.escape(said));
      return 0;
    }

    private String remove(String within) throws IOException {
      try (MetaClient meta = open("remove")) {
        InodeId directory = directory(meta, within);
        requireQuota(fetchUsage(meta).uses().get(directory), within);
        new QuotaClient(meta).set(directory, null);
      }
      return displayPath(within) + " no longer has a quota";
    }

    private String remove(QuotaOwner owner) throws IOException {
      String label = new OwnerQuotaReport(List.of(owner)).label(owner);
      try (MetaClient meta = open("remove")) {
        if (!fetchOwner(meta, owner).hasOwnQuota(owner)) {
          throw noQuota(label);
        }
        new QuotaClient(meta).setForOwner(owner, null);
        return label
            + (fetchOwner(meta, owner).of(owner).hasQuota()
                ? " now has the default quota"
                : " no longer has a quota");
      }
    }
  }
}
