package io.curvefs.cli.quota;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.UserNames;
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
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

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

  /** The options that select the quota of a user or group instead of a directory's. */
  static final class QuotaOwnerOptions {
    @Option(
        names = {"--user", "--uid"},
        paramLabel = "USER",
        description = "Instead of PATH: all files that this user owns. A name or a number.")
    private @Nullable String user;

    @Option(
        names = {"--group", "--gid"},
        paramLabel = "GROUP",
        description = "Instead of PATH: all files of this group. A name or a number.")
    private @Nullable String group;

    @Option(
        names = "--default-user",
        description =
            "Instead of PATH: the quota of each user who has no quota of their own, except root.")
    private boolean defaultUser;

    /** Returns the selected owner, or null if the command is about a directory. */
    @Nullable QuotaOwner select(@Nullable String path) {
      if (Stream.of(path, user, group).filter(Objects::nonNull).count() + (defaultUser ? 1 : 0)
          > 1) {
        throw new IllegalArgumentException(
            "give only one of PATH, --user, --group and --default-user: the quota of a user or group covers the whole file system");
      }
      if (user != null) {
        return QuotaOwners.user(UserNames.uidOf(user));
      }
      if (group != null) {
        return QuotaOwners.group(UserNames.gidOf(group));
      }
      return defaultUser ? QuotaOwners.DEFAULT_USER : null;
    }

    /** Returns the path of a command that has selected no owner and has no default path. */
    static String requirePath(@Nullable String path) {
      if (path == null) {
        throw new IllegalArgumentException(
            "no quota selected: give PATH, --user USER, --group GROUP or --default-user");
      }
      return path;
    }
  }

  /** Shows the quotas of users and groups, with the names that this host knows for them. */
  static final class OwnerQuotaReport {
    private final Map<Long, String> users;
    private final Map<Long, String> groups;

    OwnerQuotaReport(Collection<QuotaOwner> owners) {
      this.users = UserNames.of(ids(owners, QuotaOwner.Kind.USER));
      this.groups = UserNames.ofGroups(ids(owners, QuotaOwner.Kind.GROUP));
    }

    private static List<Long> ids(Collection<QuotaOwner> owners, QuotaOwner.Kind kind) {
      return owners.stream()
          .filter(owner -> owner.getKind() == kind)
          .map(OwnerQuotaReport::id)
          .toList();
    }

    private static long id(QuotaOwner owner) {
      return Integer.toUnsignedLong(owner.getId());
    }

    private String name(QuotaOwner owner) {
      return (owner.getKind() == QuotaOwner.Kind.GROUP ? groups : users)
          .getOrDefault(id(owner), Long.toString(id(owner)));
    }

    /** Returns a text such as "user ann". */
    String label(QuotaOwner owner) {
      return owner.equals(QuotaOwners.DEFAULT_USER)
          ? "default user"
          : QuotaOwners.kindName(owner) + " " + name(owner);
    }

    JsonObject toJson(QuotaOwner owner) {
      boolean hasId = !owner.equals(QuotaOwners.DEFAULT_USER);
      return new JsonObject()
          .with("kind", QuotaOwners.kindName(owner))
          .withIf(hasId, "id", id(owner))
          .withIf(hasId, "name", name(owner));
    }

    JsonObject toJson(QuotaUse use, boolean isCounting) {
      return QuotaCommand.withUsage(toJson(use.getOwner()), use, isCounting);
    }

    /** Also tells whether the limits are those of the default. */
    JsonObject toJson(OwnerUsage usage, QuotaOwner owner) {
      QuotaUse use = usage.of(owner);
      return toJson(use, usage.isCounting())
          .with("default", use.hasQuota() && !usage.hasOwnQuota(owner));
    }

    void print(OwnerUsage usage, Collection<QuotaOwner> owners) {
      Map<String, QuotaUse> rows = new LinkedHashMap<>();
      for (QuotaOwner owner : owners) {
        QuotaUse use = usage.of(owner);
        boolean hasDefault = use.hasQuota() && !usage.hasOwnQuota(owner);
        rows.put(label(owner) + (hasDefault ? " (default)" : ""), use);
      }
      QuotaCommand.print("OWNER", rows, usage.isCounting());
    }
  }
}
