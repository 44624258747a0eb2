package io.curvefs.cli.quota;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FindQuota;
import io.curvefs.proto.QuotaLimits;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows a directory's own quota, or the one that limits a path in a mount. */
@Command(
    name = "get",
    description = {
      "Show the quota and usage of a directory, user or group.",
      "Given only a path in a mount in place of NAME, shows the quota that limits that path and"
          + " those of the caller and the caller's groups, and needs no token."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs quota get /mnt/train/users/ann",
      "  curvefs quota get train /users/ann --meta HOST1:6700",
      "  curvefs quota get train --user ann --meta HOST1:6700"
    })
final class GetQuotaCommand extends AbstractQuotaCommand {
  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "Path within the file system. Default: /")
  private @Nullable String path;

  @Mixin private QuotaOwnerOptions owners = new QuotaOwnerOptions();

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    QuotaOwner owner = owners.select(path);
    if (owner != null) {
      showOwner(owner);
    } else if (path == null && isPathInMount()) {
      showLimiting(FileNameCodec.path(name).toRealPath());
    } else {
      showOwn(Objects.requireNonNullElse(path, "/"));
    }
    return 0;
  }

  /** A plain name stays the name of a file system for everyone who can use it as such. */
  private boolean isPathInMount() throws IOException {
    if (isPath(name)) {
      return true;
    }
    Path typed = FileNameCodec.path(name);
    MountTable.MountEntry mount =
        !name.isEmpty() && Files.exists(typed)
            ? MountTable.containing(typed.toRealPath()).orElse(null)
            : null;
    return mount != null && lacksToken(mount);
  }

  private void showOwner(QuotaOwner owner) throws IOException {
    if (isPath(name)) {
      throw new IllegalArgumentException(
          "--user, --group and --default-user need the name of a file system and a token: without them, a path shows your own quotas");
    }
    OwnerQuotaReport report = new OwnerQuotaReport(List.of(owner));
    try (MetaClient meta = open("get")) {
      OwnerUsage usage = fetchOwner(meta, owner);
      if (!usage.of(owner).hasQuota()) {
        throw noQuota(report.label(owner));
      }
      if (json) {
        JsonOutput.print(report.toJson(usage, owner));
      } else {
        report.print(usage, List.of(owner));
      }
    } catch (ErrorCodeException e) {
      throw suggestPathForm(e, "quota get PATH");
    }
  }

  private void showOwn(String within) throws IOException {
    try (MetaClient meta = open("get")) {
      InodeId directory = directory(meta, within);
      QuotaUsageReport counted = fetchUsage(meta);
      QuotaUse use = requireQuota(counted.uses().get(directory), within);
      print(
          QuotaLimits.newBuilder().addQuotas(use).setRecounting(counted.isRecounting()),
          Map.of(use.getDirectory(), displayPath(within)),
          "/");
    } catch (ErrorCodeException e) {
      throw suggestPathForm(e, "quota get PATH");
    }
  }

  private void showLimiting(Path real) throws IOException {
    MountTable.MountEntry mount = MountTable.containing(real).orElse(null);
    if (mount == null) {
      throw new IOException(
          name
              + " is not in a CurveFS mount: for a path within a file system, use 'curvefs quota"
              + " get NAME PATH'");
    }
    QuotaLimits.Builder found = QuotaLimits.newBuilder();
    new JobResults<>(QuotaLimits.parser(), found::mergeFrom)
        .query(real, TreeRequest.newBuilder().setFindQuota(FindQuota.getDefaultInstance()));
    if (found.getQuotasCount() == 0 && found.getOwnersCount() == 0) {
      throw new IOException("no quota limits " + name + ": 'df' shows the available space");
    }
    Map<Long, String> paths = new HashMap<>(); // found with the caller's own system calls
    for (Path at = real; at != null && at.startsWith(mount.point()); at = at.getParent()) {
      paths.putIfAbsent((Long) Files.getAttribute(at, "unix:ino"), FileNameCodec.of(at));
    }
    print(found, paths, FileNameCodec.of(mount.point()));
  }

  /** The {@code paths} are by inode, and lack the directories above {@code top}. */
  private void print(QuotaLimits.Builder found, Map<Long, String> paths, String top) {
    List<QuotaUse> uses = new ArrayList<>(found.getQuotasList());
    if (found.hasSnapshots() && !uses.contains(found.getSnapshots())) {
      uses.add(found.getSnapshots());
    }
    JsonObject described = new JsonObject();
    Map<String, QuotaUse> rows = new LinkedHashMap<>();
    Iterator<String> hidden = List.of("(a directory", "(another", "(a third").iterator();
    for (QuotaUse use : uses) {
      String at = paths.getOrDefault(use.getDirectory(), "");
      JsonObject one = QuotaCommand.toJson(at, use, found.getRecounting());
      if (rows.isEmpty()) {
        described.putAll(one);
      } else {
        described.put(rows.size() < found.getQuotasCount() ? "inode_quota" : "snapshot_quota", one);
      }
      rows.put(at.isEmpty() ? hidden.next() + " above " + top + ")" : at, use);
    }
    List<QuotaUse> own = found.getOwnersList();
    OwnerQuotaReport report = new OwnerQuotaReport(own.stream().map(QuotaUse::getOwner).toList());
    if (!own.isEmpty()) {
      described.put(
          "owner_quotas",
          own.stream().map(use -> report.toJson(use, found.getRecounting())).toList());
      own.forEach(use -> rows.put(report.label(use.getOwner()), use));
    }
    if (json) {
      JsonOutput.print(described);
    } else {
      QuotaCommand.print(own.isEmpty() ? "PATH" : "QUOTA", rows, found.getRecounting());
    }
  }
}
