package io.curvefs.runtime.metrics;

import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/**
 * The memory of the host, or the lowest limit of this process's cgroup and its ancestors. The
 * launcher passes it in a system property, because many JVMs miss the limits of ancestors.
 */
public final class UsableMemory {
  private UsableMemory() {}

  public static long bytes() {
    Long mib = Long.getLong("curvefs.memory_mib");
    long ofJvm =
        ((OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getTotalMemorySize();
    return mib == null ? ofJvm : Math.min(ofJvm, mib << 20);
  }
}
