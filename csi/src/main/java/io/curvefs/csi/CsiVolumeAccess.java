package io.curvefs.csi;

import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.csi.proto.Csi.VolumeCapability;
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
record CsiVolumeAccess(boolean readOnly, List<String> options) {
  private static final Set<String> TYPES = Set.of("", "curvefs", "fuse.curvefs");

  /**
   * Options that volumes may not set, because they give access to other directories or to files on
   * the node, or let the node trust any server.
   */
  private static final Set<String> FORBIDDEN_OPTIONS =
      Set.of(
          "subdir",
          "token_file",
          "noauth",
          "log_file",
          "access_log",
          "cache_dir",
          "writeback_dir",
          "remount");

  /**
   * Converts a CSI volume capability.
   *
   * @throws CsiException INVALID_ARGUMENT, naming the unsupported setting
   */
  static CsiVolumeAccess of(VolumeCapability capability) throws CsiException {
    CsiException.require(capability.hasMount() || capability.hasBlock(), "volume_capability");
    if (capability.hasBlock()) {
      throw CsiException.invalid(
          "a volume is a directory, not a block device: use volumeMode Filesystem");
    }
    if (!TYPES.contains(capability.getMount().getFsType())) {
      throw CsiException.invalid("fsType must be 'curvefs' or omitted");
    }
    List<String> options = new ArrayList<>(split(capability.getMount().getMountFlagsList()));
    for (String option : options) {
      String name = option.split("=", 2)[0];
      if (FORBIDDEN_OPTIONS.contains(name)) {
        throw CsiException.invalid(
            "mount option "
                + name
                + " is not allowed for volumes: see docs/operating/kubernetes.md");
      }
      if (option.chars().anyMatch(Character::isISOControl)) {
        throw CsiException.invalid("mount options cannot contain control characters");
      }
    }
    boolean readOnly =
        isReadOnly(capability.getAccessMode().getMode())
            || options.contains("ro")
            || options.contains("immutable");
    options.removeAll(List.of("ro", "rw"));
    CsiVolumeAccess access = new CsiVolumeAccess(readOnly, List.copyOf(options));
    try {
      check(access.mergedWith(List.of()));
    } catch (IllegalArgumentException e) {
      throw CsiException.invalid(String.valueOf(e.getMessage()));
    }
    return access;
  }

  private static boolean isReadOnly(VolumeCapability.AccessMode.Mode mode) throws CsiException {
    return switch (mode) {
      case SINGLE_NODE_READER_ONLY, MULTI_NODE_READER_ONLY -> true;
      case SINGLE_NODE_WRITER, MULTI_NODE_SINGLE_WRITER, MULTI_NODE_MULTI_WRITER -> false;
      case UNKNOWN, UNRECOGNIZED ->
          throw CsiException.invalid("access_mode is missing or not supported by the driver");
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
  List<String> mergedWith(List<String> nodeOptions) {
    List<String> all = new ArrayList<>(nodeOptions);
    all.addAll(options);
    if (readOnly) {
      // one storage class may serve both writers and readers
      all.removeAll(List.of("rw", "writeback", "allow_writeback"));
      all.add("ro");
    }
    return all;
  }
}
