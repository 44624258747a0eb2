package io.curvefs.cli.quota;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.OwnerUsage;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** A subcommand of {@code curvefs quota}. */
public abstract class AbstractQuotaCommand extends FileSystemArgumentCommand {

  MetaClient open(String subcommand) throws IOException {
    return connect(name, "curvefs quota " + subcommand);
  }

  public static NamespaceClient namespace(MetaClient meta) {
    return new NamespaceClient(meta, MetaOptions.DEFAULTS);
  }

  /** Formats a path with exactly one slash before each component. */
  static String displayPath(ByteString path) {
    return FileNameCodec.names(path).stream()
        .map(FileNameCodec::of)
        .collect(Collectors.joining("/", "/", ""));
  }

  public static String displayPath(String path) {
    return displayPath(FileNameCodec.byteString(path));
  }

  @CanIgnoreReturnValue
  InodeId directory(MetaClient meta, String path) throws IOException {
    try {
      return new DirectoryPathResolver(namespace(meta)).find(FileNameCodec.byteString(path));
    } catch (ErrorCodeException e) {
      if (!List.of(ErrorCode.ENOENT, ErrorCode.ENOTDIR, ErrorCode.EINVAL).contains(e.errorCode())) {
        throw e;
      }
      throw new IOException(
          ("%s is not a directory in '%s': paths are relative to the root of the file"
                  + " system, not of this host, and symbolic links are not followed")
              .formatted(path, name),
          e);
    }
  }

  @CanIgnoreReturnValue
  QuotaUse requireQuota(@Nullable QuotaUse use, String path) throws IOException {
    if (use == null) {
      throw new IOException(
          "%s has no quota of its own: 'curvefs quota list %s' shows which directories have one"
              .formatted(path, name));
    }
    return use;
  }

  IOException noQuota(String owner) {
    return new IOException(
        "%s has no quota of its own: 'curvefs quota list %s --owners' shows who has one"
            .formatted(owner, name));
  }

  /** Waits until the mounts follow a change. Call it after closing this command's own session. */
  void awaitMounts() throws IOException {
    try (AdminClient client = connect()) {
      new SettingsWait(client).forMounts(name);
    }
  }

  static OwnerUsage fetchOwner(MetaClient meta, QuotaOwner owner) throws ErrorCodeException {
    return new QuotaClient(meta).countOwners(List.of(owner), AdminClient.DEFAULT_TIMEOUT);
  }

  static OwnerUsage fetchOwners(MetaClient meta) throws ErrorCodeException {
    return new QuotaClient(meta).countAllOwners(CommandTimeouts.LONG);
  }

  /** Waits until all inodes count for their owners, and shows the progress. */
  static void awaitOwners(MetaClient meta) throws IOException {
    try (ProgressLine progress = new ProgressLine()) {
      QuotaCountWaiter.awaitOwners(
          () -> fetchOwner(meta, QuotaOwners.DEFAULT_USER).uncountedInodes(),
          left -> {
            progress.show("counting by owner: up to %d inodes left".formatted(left));
            InterruptibleRunner.sleepUntil(
                System.nanoTime() + QuotaCountWaiter.POLL_INTERVAL.toNanos());
          });
    }
  }

  static QuotaClient.QuotaUsageReport fetchUsage(MetaClient meta) throws ErrorCodeException {
    return new QuotaClient(meta).count(List.of(), AdminClient.DEFAULT_TIMEOUT);
  }

  /**
   * Waits until counting has finished and returns the usage of all quotas. Shows the usage of
   * {@code watched} as progress.
   */
  static Map<InodeId, QuotaUse> awaitUsage(MetaClient meta, InodeId watched) throws IOException {
    try (ProgressLine progress = new ProgressLine()) {
      return QuotaCountWaiter.await(
          () -> fetchUsage(meta),
          uses -> {
            QuotaUse use = uses.get(watched);
            progress.show(
                use == null
                    ? "the metaservers are counting"
                    : "counted %d inodes, %s"
                        .formatted(use.getInodes(), ByteSize.text(use.getBytes())));
            InterruptibleRunner.sleepUntil(
                System.nanoTime() + QuotaCountWaiter.POLL_INTERVAL.toNanos());
          });
    }
  }
}
