package io.curvefs.tools.status;

import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.MountSet;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.admin.status.UsageTotals;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.TrashUsage;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** The lines of the status that say who fills the trash, and which hosts have pinned data. */
final class RetainedSpaceLines {
  private static final int FILE_SYSTEMS_MAX = 3;
  private static final int USERS_MAX = 3;

  private RetainedSpaceLines() {}

  /** Returns a line for each of the file systems with the largest trash. */
  static List<String> trash(ClusterOverview overview) {
    return overview.details().entrySet().stream()
        .filter(
            one ->
                one.getValue().usage().trashUsers().stream().anyMatch(user -> user.getBytes() > 0))
        .sorted(Comparator.comparingLong(one -> -one.getValue().usage().trashBytes()))
        .limit(FILE_SYSTEMS_MAX)
        .map(one -> trash(one.getKey(), one.getValue().usage()))
        .toList();
  }

  private static String trash(String fileSystem, UsageTotals usage) {
    List<TrashUsage> largest =
        usage.trashUsers().stream().filter(user -> user.getBytes() > 0).limit(USERS_MAX).toList();
    List<String> parts = new ArrayList<>();
    for (TrashUsage user : largest) {
      parts.add(
          "uid %s has %s"
              .formatted(Integer.toUnsignedString(user.getUid()), ByteSize.text(user.getBytes())));
    }
    long rest = usage.trashBytes() - largest.stream().mapToLong(TrashUsage::getBytes).sum();
    if (rest > 0) {
      parts.add("others " + ByteSize.text(rest));
    }
    return "in the trash of '%s': %s".formatted(fileSystem, String.join(", ", parts));
  }

  /** Returns one line, unless nothing is pinned. */
  static List<String> pins(MountSet mounts) {
    MountSet pinning = mounts.where(mount -> mount.getCaches().getDiskPinnedBytes() > 0);
    return pinning.size() == 0
        ? List.of()
        : List.of(
            "%s is pinned on %s: 'curvefs warmup list DIR' there shows what"
                .formatted(
                    ByteSize.text(pinning.pinnedBytes()),
                    StatusFindings.someOf(pinning.byHost().keySet())));
  }
}
