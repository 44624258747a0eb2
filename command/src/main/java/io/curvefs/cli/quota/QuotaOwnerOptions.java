package io.curvefs.cli.quota;

import io.curvefs.cli.support.UserNames;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that select the quota of a user or group instead of a directory's. */
final class QuotaOwnerOptions {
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
    if (Stream.of(path, user, group).filter(Objects::nonNull).count() + (defaultUser ? 1 : 0) > 1) {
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
