package io.curvefs.cli.quota;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FindQuota;
import io.curvefs.proto.QuotaLimits;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows a directory's own quota, or the one that limits a path in a mount. */
@Command(
    name = "get",
    description = {
      "Show a directory's quota and usage.",
      "Given only a path in a mount in place of NAME, shows the quota that limits that path, and"
          + " needs no token."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs quota get /mnt/train/users/ann",
      "  curvefs quota get train /users/ann --meta HOST1:6700"
    })
final class GetQuotaCommand extends AbstractQuotaCommand {
  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "Path within the file system. Default: /")
  private @Nullable String path;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    if (path == null && isPathInMount()) {
      showLimiting(FileNameCodec.path(name).toRealPath());
    } else {
      showOwn(Objects.requireNonNullElse(path, "/"));
    }
    return 0;
  }

  /** A plain name stays the name of a file system for everyone who can use it as such. */
  private boolean isPathInMount() throws IOException {
    if (name.contains("/") || name.equals(".") || name.equals("..")) {
      return true;
    }
    Path typed = FileNameCodec.path(name);
    MountTable.MountEntry mount =
        !name.isEmpty() && Files.exists(typed)
            ? MountTable.containing(typed.toRealPath()).orElse(null)
            : null;
    return mount != null && lacksToken(mount);
  }

  private void showOwn(String within) throws IOException {
    try (MetaClient meta = open("get")) {
      InodeId directory = directory(meta, within);
      QuotaUsageReport counted = fetchUsage(meta);
      QuotaUse use = requireQuota(counted.uses().get(directory), within);
      if (json) {
        JsonOutput.print(QuotaCommand.toJson(displayPath(within), use, counted.isRecounting()));
      } else {
        QuotaCommand.print(Map.of(displayPath(within), use), counted.isRecounting());
      }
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
    TreeRequest request =
        TreeRequest.newBuilder().setThreads(1).setFindQuota(FindQuota.getDefaultInstance()).build();
    QuotaLimits.Builder found = QuotaLimits.newBuilder();
    new JobResults<>(QuotaLimits.parser(), found::mergeFrom, counts -> {})
        .await(TreeJobHandle.start(real, request), real);
    List<QuotaUse> uses = found.getQuotasList();
    if (uses.isEmpty()) {
      throw new IOException("no quota limits " + name + ": 'df' shows the available space");
    }
    boolean hasSnapshotQuota = found.hasSnapshots() && !uses.contains(found.getSnapshots());
    if (json) {
      JsonObject described = toJson(mount, real, uses.get(0), found.getRecounting());
      if (uses.size() > 1) {
        described.put("inode_quota", toJson(mount, real, uses.get(1), found.getRecounting()));
      }
      if (hasSnapshotQuota) {
        described.put(
            "snapshot_quota", toJson(mount, real, found.getSnapshots(), found.getRecounting()));
      }
      JsonOutput.print(described);
      return;
    }
    Map<String, QuotaUse> rows = new LinkedHashMap<>();
    List<QuotaUse> shown = new ArrayList<>(uses);
    if (hasSnapshotQuota) {
      shown.add(found.getSnapshots());
    }
    for (QuotaUse use : shown) {
      String label = locate(mount, real, use);
      if (label == null) {
        String above = " above " + FileNameCodec.of(mount.point()) + ")";
        label =
            Stream.of("(a directory", "(another", "(a third")
                .map(start -> start + above)
                .filter(text -> !rows.containsKey(text))
                .findFirst()
                .orElseThrow();
      }
      rows.put(label, use);
    }
    QuotaCommand.print(rows, found.getRecounting());
  }

  private static JsonObject toJson(
      MountTable.MountEntry mount, Path real, QuotaUse use, boolean isCounting) throws IOException {
    return QuotaCommand.toJson(
        Objects.requireNonNullElse(locate(mount, real, use), ""), use, isCounting);
  }

  /** Finds a quota's directory with the caller's own system calls; null if the mount hides it. */
  private static @Nullable String locate(MountTable.MountEntry mount, Path real, QuotaUse use)
      throws IOException {
    for (Path at = real; at != null && at.startsWith(mount.point()); at = at.getParent()) {
      if ((Long) Files.getAttribute(at, "unix:ino") == use.getDirectory()) {
        return FileNameCodec.of(at);
      }
    }
    return null;
  }
}
