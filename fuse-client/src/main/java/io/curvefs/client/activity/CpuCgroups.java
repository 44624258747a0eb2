package io.curvefs.client.activity;

import io.curvefs.client.control.activity.CpuLimit;
import io.curvefs.client.text.ProcFiles;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Reads CPU quotas and throttling from cgroups of version 1 or 2. Immutable. */
final class CpuCgroups {
  /** Where the hierarchy with the CPU controller is mounted, and which of its cgroups is on top. */
  private record Hierarchy(boolean isUnified, Path root, Path point) {}

  private final @Nullable Hierarchy hierarchy;

  /** Finds the hierarchy in the content of /proc/self/mountinfo. */
  CpuCgroups(String mounts) {
    this.hierarchy =
        ProcFiles.lines(mounts)
            .filter(
                line ->
                    line.contains(" - cgroup2 ")
                        || (line.contains(" - cgroup ")
                            && hasCpu(line.substring(line.lastIndexOf(' ') + 1))))
            .map(
                line -> {
                  String[] fields = line.split(" ", -1);
                  return new Hierarchy(
                      line.contains(" - cgroup2 "), Path.of(fields[3]), Path.of(fields[4]));
                })
            .min(Comparator.comparing(Hierarchy::isUnified))
            .orElse(null);
  }

  private static boolean hasCpu(String controllers) {
    return List.of(controllers.split(",", -1)).contains("cpu");
  }

  /**
   * Returns the lowest quota of a process's cgroup and of its visible ancestors.
   *
   * @param cgroups the content of /proc/PID/cgroup
   */
  CpuLimit limit(String cgroups, int allowedCores) {
    CpuLimit lowest = new CpuLimit(allowedCores, "", 0, 0, 0, 0);
    if (hierarchy == null) {
      return lowest;
    }
    for (Path at = directory(hierarchy, cgroups);
        at != null && at.startsWith(hierarchy.point);
        at = at.getParent()) {
      double cores = quotaCores(at, hierarchy.isUnified);
      if (cores > 0 && (lowest.quotaCores() == 0 || cores <= lowest.quotaCores())) {
        String stat = read(at, "cpu.stat");
        CpuLimit found =
            new CpuLimit(
                allowedCores,
                at.toString(),
                cores,
                value(stat, "nr_periods"),
                value(stat, "nr_throttled"),
                (double) value(stat, "throttled_usec") / 1e6
                    + (double) value(stat, "throttled_time") / 1e9);
        // A pod with one container has the same quota twice, and either may take effect.
        if (cores != lowest.quotaCores() || found.throttledPeriods() > lowest.throttledPeriods()) {
          lowest = found;
        }
      }
    }
    return lowest;
  }

  private static @Nullable Path directory(Hierarchy hierarchy, String cgroups) {
    try {
      return ProcFiles.lines(cgroups)
          .map(line -> line.split(":", 3))
          .filter(line -> line.length == 3 && !line[2].startsWith("/.."))
          .filter(line -> hierarchy.isUnified ? line[1].isEmpty() : hasCpu(line[1]))
          .map(line -> Path.of(line[2]))
          .filter(path -> path.startsWith(hierarchy.root))
          .map(path -> hierarchy.point.resolve(hierarchy.root.relativize(path)))
          .findFirst()
          .orElse(null);
    } catch (InvalidPathException e) {
      return null; // a name outside the character set of this process
    }
  }

  private static double quotaCores(Path cgroup, boolean isUnified) {
    String quota =
        isUnified
            ? read(cgroup, "cpu.max")
            : read(cgroup, "cpu.cfs_quota_us") + " " + read(cgroup, "cpu.cfs_period_us");
    String[] micros = quota.split(" ", -1);
    return quota.matches("\\d+ \\d+")
        ? Double.parseDouble(micros[0]) / Double.parseDouble(micros[1])
        : 0;
  }

  private static long value(String stat, String name) {
    return ProcFiles.lines(stat)
        .filter(line -> line.startsWith(name + " "))
        .mapToLong(line -> Long.parseLong(line.substring(name.length() + 1)))
        .sum();
  }

  private static String read(Path cgroup, String file) {
    return ProcFiles.read(cgroup.resolve(file)).strip();
  }
}
