package io.curvefs.client.mount.options;

import java.util.List;

/**
 * Mount options that apply to any file system type; see mount(8), fstab(5) and systemd.mount(5).
 */
final class GenericMountOptions {
  /** Flags that libfuse passes to the kernel. */
  static final List<String> PASSED =
      List.of(
          "suid", "nosuid", "dev", "nodev", "exec", "noexec", "sync", "async", "dirsync", "atime",
          "noatime");

  /** Kernel flags that libfuse does not know. mount(8) and mount.curvefs apply them. */
  static final List<String> HANDLED_BY_MOUNT =
      List.of(
          "rw",
          "relatime",
          "norelatime",
          "strictatime",
          "nostrictatime",
          "diratime",
          "nodiratime",
          "lazytime",
          "nolazytime",
          "symfollow",
          "nosymfollow");

  /** Flags that ask for more access times than a mount keeps. They only cause a warning. */
  static final List<String> ACCESS_TIMES = List.of("strictatime", "diratime");

  /**
   * Options for programs that read fstab, which the mount process ignores, as it does all that
   * begin with "x-".
   */
  static final List<String> IGNORED =
      List.of(
          "defaults",
          "auto",
          "noauto",
          "user",
          "nouser",
          "users",
          "owner",
          "group",
          "_netdev",
          "nofail",
          "default_permissions",
          "loud",
          "silent");

  /** The help text for these options. */
  static final List<String> HELP_PARAGRAPHS =
      List.of(
          "As in mount(8): "
              + String.join(", ", PASSED)
              + ", "
              + String.join(", ", HANDLED_BY_MOUNT)
              + ". The default is nosuid,nodev,relatime. With noatime, which a remount cannot change, the reads of this mount do not update access times. A mount warns of "
              + String.join(", ", ACCESS_TIMES)
              + ".",
          "With remount, mount.curvefs changes these flags and ro on an existing mount;"
              + " 'curvefs upgrade' changes most other options.",
          "Accepted for fstab(5) and systemd.mount(5), with no effect on the mount itself: "
              + String.join(", ", IGNORED)
              + ", x-...");

  private GenericMountOptions() {}

  static boolean isHandledExternally(String name) {
    return HANDLED_BY_MOUNT.contains(name) || IGNORED.contains(name) || name.startsWith("x-");
  }
}
