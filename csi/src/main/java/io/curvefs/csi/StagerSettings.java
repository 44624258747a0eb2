package io.curvefs.csi;

import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * How a node mounts its volumes.
 *
 * @param commands the directory of {@code curvefs} and {@code mount.curvefs}
 * @param state a directory that outlives the container
 * @param options default mount options, which a volume can override
 * @param tokenFile used for calls without a token; if null, mounts use their default token
 *     locations
 * @param handover null if no other mounter will take over the mounts
 * @param memory null if each mount sizes itself; needs {@code handover}
 */
public record StagerSettings(
    List<HostPort> metaservers,
    Path commands,
    Path state,
    List<String> options,
    @Nullable Path tokenFile,
    @Nullable CsiHandoverDirectory handover,
    @Nullable MounterMemory memory) {
  /** The names of the mount options that only the driver may set. */
  private static final List<String> RESERVED_OPTIONS =
      List.of("subdir", "log_file", "writeback_dir", "token_file", "remount", "ro");

  public StagerSettings {
    options = CsiVolumeAccess.split(options);
    for (String option : options) {
      if (RESERVED_OPTIONS.contains(option.split("=", 2)[0])) {
        throw new IllegalArgumentException(
            "the driver sets mount option " + option + " for each volume: omit it");
      }
    }
    if (options.contains("immutable")) {
      throw new IllegalArgumentException(
          "mount option immutable would make all volumes read-only: set it in a volume's mountOptions");
    }
    CsiVolumeAccess.check(options);
    if (state.toString().contains(",")) {
      throw new IllegalArgumentException("option --state-dir cannot contain a comma");
    }
  }
}
