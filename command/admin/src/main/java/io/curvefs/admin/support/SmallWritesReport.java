package io.curvefs.admin.support;

import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.SmallWrites;
import java.util.List;
import java.util.Optional;

/** Describes whether a file system uses small writes, and which mounts prevent it. */
public final class SmallWritesReport {
  private static final int NAMED_MOUNTS_MAX = 3;

  private SmallWritesReport() {}

  public static void addTo(JsonObject described, FileSystemStatus status) {
    SmallWrites setting = status.getFileSystem().getSmallWrites();
    described.put(
        "small_writes",
        switch (setting.getState()) {
          case ACTIVE -> "on";
          case DRAINING -> "draining";
          case DRAINED, UNRECOGNIZED -> setting.getEnabled() ? "suspended" : "off";
        });
    described.put("small_writes_suspended_by", olderMounts(status));
  }

  /** Returns a line that names the mounts that suspend small writes, if any do. */
  public static Optional<String> suspension(FileSystemStatus status) {
    List<String> mounts = olderMounts(status);
    if (mounts.isEmpty()) {
      return Optional.empty();
    }
    int named = Math.min(mounts.size(), NAMED_MOUNTS_MAX);
    return Optional.of(
        "small writes of '%s' are suspended until older mounts are upgraded or unmounted: %s%s"
            .formatted(
                status.getFileSystem().getName(),
                TerminalEscaper.escape(String.join(", ", mounts.subList(0, named))),
                named < mounts.size() ? " and " + (mounts.size() - named) + " more" : ""));
  }

  private static List<String> olderMounts(FileSystemStatus status) {
    if (!status.getFileSystem().getSmallWrites().getEnabled()) {
      return List.of();
    }
    return status.getSessionsList().stream()
        .filter(session -> !session.getInlineBlocks())
        .map(session -> session.getHost() + ":" + session.getMountPoint())
        .toList();
  }
}
