package io.curvefs.cli.quota;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.snapshot.SnapshotLimits;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Sets the quota of a directory, user or group. */
@Command(
    name = "set",
    description = {
      "Set or change the quota of a directory, user or group.",
      "Waits until the usage is counted and the mounts enforce the quota, and exits with 3 if a host"
          + " has not confirmed that. An omitted limit is unchanged; 0 removes that of --bytes or"
          + " --inodes. Ctrl-C stops the wait, but counting continues."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs quota set train /users/ann --bytes 10G --inodes 100000 --meta HOST1:6700",
      "  curvefs quota set train / --bytes 50T --meta HOST1:6700    the whole file system",
      "  curvefs quota set train --default-user --bytes 1T --meta HOST1:6700",
      "  curvefs quota set train --user ann --bytes 5T --meta HOST1:6700"
    })
final class SetQuotaCommand extends AbstractQuotaCommand {
  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "Path within the file system.")
  private @Nullable String path;

  @Mixin private QuotaOwnerOptions owners = new QuotaOwnerOptions();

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
    QuotaOwner owner = owners.select(path);
    if (bytes == null && inodes == null && snapshotBytes == null) {
      throw new IllegalArgumentException(
          "no limit given: pass --bytes SIZE, --inodes N or --snapshot-bytes SIZE");
    }
    if (inodes != null && inodes < 0) {
      throw new IllegalArgumentException("option --inodes must not be negative");
    }
    withLimits(Quota.getDefaultInstance()); // rejects a bad size before connecting
    if (owner == null) {
      set(QuotaOwnerOptions.requirePath(path));
    } else {
      set(owner);
    }
    awaitMounts();
    return 0;
  }

  @CanIgnoreReturnValue
  private Quota withLimits(Quota before) {
    Quota.Builder quota = before.toBuilder();
    if (bytes != null) {
      quota.setBytesMax(ByteSize.parse("--bytes", bytes));
    }
    if (inodes != null) {
      quota.setInodesMax(inodes);
    }
    if ("off".equals(snapshotBytes)) {
      quota.clearSnapshotBytesMax();
    } else if (snapshotBytes != null) {
      quota.setSnapshotBytesMax(ByteSize.parse("--snapshot-bytes", snapshotBytes));
    }
    return quota.build();
  }

  private void set(String within) throws IOException {
    try (MetaClient meta = open("set")) {
      InodeId directory = directory(meta, within);
      Quota quota = withLimits(namespace(meta).attributes(directory).extras().getQuota());
      new QuotaClient(meta).set(directory, quota);
      if (snapshotBytes != null && quota.hasSnapshotBytesMax()) {
        try (ProgressLine progress = new ProgressLine()) {
          progress.show("searching for existing snapshots; if interrupted, run the command again");
          SnapshotLimits.chargeExisting(namespace(meta), directory);
        }
      }
      QuotaUse use = requireQuota(awaitUsage(meta, directory).get(directory), within);
      QuotaCommand.print("PATH", Map.of(displayPath(within), use), false);
      warnIfOver(displayPath(within), use);
    }
  }

  private void set(QuotaOwner owner) throws IOException {
    if (snapshotBytes != null) {
      throw new IllegalArgumentException(
          "option --snapshot-bytes applies only to a directory: give PATH");
    }
    if (!QuotaOwners.canBeLimited(owner)) {
      throw new IllegalArgumentException(
          "the user and the group with id 0 cannot be limited: set a quota on a directory instead");
    }
    OwnerUsage usage;
    try (MetaClient meta = open("set")) {
      new QuotaClient(meta)
          .setForOwner(owner, withLimits(fetchOwner(meta, owner).of(owner).getQuota()));
      boolean isDefault = owner.equals(QuotaOwners.DEFAULT_USER);
      awaitOwners(meta);
      usage = isDefault ? fetchOwners(meta) : fetchOwner(meta, owner);
    }
    OwnerQuotaReport report = new OwnerQuotaReport(List.of(owner));
    report.print(usage, List.of(owner));
    warnIfOver(report.label(owner), usage.of(owner));
    long over =
        usage.stored().keySet().stream()
            .filter(other -> !usage.hasOwnQuota(other) && QuotaCommand.isOver(usage.of(other)))
            .count();
    if (over > 0) {
      System.out.printf(
          "users who are already over the default: %d; 'curvefs quota list %s --owners' shows them%n",
          over, name);
    }
  }

  private static void warnIfOver(String subject, QuotaUse use) {
    if (QuotaCommand.isOver(use)) {
      System.out.println(
          TerminalEscaper.escape(subject)
              + " is already over its quota: existing files are kept, but it cannot grow");
    }
  }
}
