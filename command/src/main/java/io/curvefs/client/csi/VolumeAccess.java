package io.curvefs.client.csi;

import io.curvefs.client.mount.MountOptions;
import io.curvefs.proto.Csi.VolumeCapability;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/**
 * How a volume is to be mounted.
 *
 * @param options of the mount, each by itself; without {@code ro} and {@code rw}
 */
record VolumeAccess(boolean readOnly, List<String> options) {
  private static final Set<String> TYPES = Set.of("", "curvefs", "fuse.curvefs");

  /** Options that lead to other directories, or to files of the node. */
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
   * @throws CsiRefusal INVALID_ARGUMENT, saying what no mount can do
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

  /** Options that may stand several in a text, each by itself. */
  static List<String> split(List<String> texts) {
    return texts.stream()
        .flatMap(text -> Stream.of(text.split(",")))
        .filter(option -> !option.isEmpty())
        .toList();
  }

  /**
   * @throws IllegalArgumentException naming the option that a mount would refuse
   */
  static void check(List<String> options) {
    MountOptions.parse(String.join(",", options), true, Path.of("/"));
  }

  /** All options of the mount; those of the volume come last, and so prevail. */
  List<String> after(List<String> ofNode) {
    List<String> all = new ArrayList<>(ofNode);
    all.addAll(options);
    if (readOnly) {
      all.removeAll(List.of("rw", "writeback")); // one class may serve writers and readers
      all.add("ro");
    }
    return all;
  }
}
