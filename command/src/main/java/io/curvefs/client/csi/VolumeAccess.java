package io.curvefs.client.csi;

import io.curvefs.client.mount.MountOptions;
import io.curvefs.proto.Csi.VolumeCapability;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The access mode and mount options of a CSI volume.
 *
 * @param options one mount option per element, without {@code ro} and {@code rw}
 */
record VolumeAccess(boolean readOnly, List<String> options) {
  private static final Set<String> TYPES = Set.of("", "curvefs", "fuse.curvefs");

  /**
   * Options that volumes may not set, because they give access to other directories or to files on
   * the node.
   */
  private static final Set<String> NOT_OF_VOLUMES =
      Set.of(
          "subdir",
          "token_file",
          "log_file",
          "access_log",
          "cache_dir",
          "writeback_dir",
          "remount");

  /**
   * Converts a CSI volume capability.
   *
   * @throws CsiRefusal INVALID_ARGUMENT, naming the unsupported setting
   */
  static VolumeAccess of(VolumeCapability capability) throws CsiRefusal {
    CsiRefusal.require(capability.hasMount() || capability.hasBlock(), "volume_capability");
    if (capability.hasBlock()) {
      throw CsiRefusal.invalid(
          "a volume is a directory, not a block device: use volumeMode Filesystem");
    }
    if (!TYPES.contains(capability.getMount().getFsType())) {
      throw CsiRefusal.invalid("fsType must be 'curvefs' or omitted");
    }
    List<String> options = new ArrayList<>(split(capability.getMount().getMountFlagsList()));
    for (String option : options) {
      String name = option.split("=", 2)[0];
      if (NOT_OF_VOLUMES.contains(name)) {
        throw CsiRefusal.invalid(
            "mount option "
                + name
                + " is not allowed for volumes: see docs/operating/kubernetes.md");
      }
      if (option.chars().anyMatch(Character::isISOControl)) {
        throw CsiRefusal.invalid("mount options cannot contain control characters");
      }
    }
    boolean readOnly = isReadOnly(capability.getAccessMode().getMode()) || options.contains("ro");
    options.removeAll(List.of("ro", "rw"));
    VolumeAccess access = new VolumeAccess(readOnly, List.copyOf(options));
    try {
      check(access.after(List.of()));
    } catch (IllegalArgumentException e) {
      throw CsiRefusal.invalid(String.valueOf(e.getMessage()));
    }
    return access;
  }

  private static boolean isReadOnly(VolumeCapability.AccessMode.Mode mode) throws CsiRefusal {
    return switch (mode) {
      case SINGLE_NODE_READER_ONLY, MULTI_NODE_READER_ONLY -> true;
      case SINGLE_NODE_WRITER, MULTI_NODE_SINGLE_WRITER, MULTI_NODE_MULTI_WRITER -> false;
      case UNKNOWN, UNRECOGNIZED ->
          throw CsiRefusal.invalid("access_mode is missing or not supported by the driver");
    };
  }

  /** Splits comma-separated strings into single options. */
  static List<String> split(List<String> texts) {
    return texts.stream()
        .flatMap(text -> Stream.of(text.split(",")))
        .filter(option -> !option.isEmpty())
        .toList();
  }

  /**
   * Validates mount options.
   *
   * @throws IllegalArgumentException naming the option that a mount would reject
   */
  static void check(List<String> options) {
    MountOptions.parse(String.join(",", options), true, Path.of("/"));
  }

  /**
   * Returns all options for the mount. The volume's options come last, so they override the node's.
   */
  List<String> after(List<String> ofNode) {
    List<String> all = new ArrayList<>(ofNode);
    all.addAll(options);
    if (readOnly) {
      // one storage class may serve both writers and readers
      all.removeAll(List.of("rw", "writeback"));
      all.add("ro");
    }
    return all;
  }
}
