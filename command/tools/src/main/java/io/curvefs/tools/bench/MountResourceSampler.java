package io.curvefs.tools.bench;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads a mount process's request counters and resource usage; see proc(5). */
public final class MountResourceSampler {
  /** Field indexes in /proc/PID/stat, counted after the command's closing parenthesis. */
  private static final int USER_TICKS = 11;

  private static final int SYSTEM_TICKS = 12;

  /**
   * Time for the kernel's cached entries and attributes to expire; their timeout is one second
   * unless mount options change it.
   */
  public static final long KERNEL_CACHE_EXPIRY_MILLIS = 1_100;

  private final MountControlClient mount;
  private final long pid;
  private final double ticksPerSecond = LibC.INSTANCE.sysconf(LibC.SC_CLK_TCK);

  public MountResourceSampler(MountControlClient mount) throws IOException {
    this.mount = mount;
    this.pid = mount.pid();
  }

  /**
   * Counter values at one point in time, or the difference between two readings.
   *
   * @param requests requests sent to the object store and the metaservers
   * @param cpuSeconds CPU time of the mount process
   */
  public record MountUsageSample(MountRequestCounts requests, double cpuSeconds) {
    public static final MountUsageSample NONE = new MountUsageSample(MountRequestCounts.NONE, 0);

    /** Returns the difference from an earlier reading. */
    public MountUsageSample since(MountUsageSample before) {
      return new MountUsageSample(
          requests.plus(before.requests, -1), cpuSeconds - before.cpuSeconds);
    }

    MountUsageSample plus(MountUsageSample other) {
      return new MountUsageSample(requests.plus(other.requests, 1), cpuSeconds + other.cpuSeconds);
    }

    MountUsageSample dividedBy(int parts) {
      return new MountUsageSample(requests.dividedBy(parts), cpuSeconds / parts);
    }
  }

  public MountUsageSample read() throws IOException {
    return new MountUsageSample(MountRequestCounts.of(mount.statistics()), cpuSeconds());
  }

  /** Drops the mount's caches and waits for the kernel's to expire. */
  public void makeCold() throws IOException {
    mount.dropCaches();
    ProcessExitWaiter.pause(KERNEL_CACHE_EXPIRY_MILLIS);
  }

  long pid() {
    return pid;
  }

  private double cpuSeconds() throws IOException {
    String line = Files.readString(proc("stat"));
    String[] fields = line.substring(line.lastIndexOf(')') + 2).split(" ");
    return (Long.parseLong(fields[USER_TICKS]) + Long.parseLong(fields[SYSTEM_TICKS]))
        / ticksPerSecond;
  }

  /** Returns the process's peak resident set size. */
  long residentBytesPeak() throws IOException {
    for (String line : Files.readAllLines(proc("status"))) {
      if (line.startsWith("VmHWM:")) {
        return Long.parseLong(line.replaceAll("[^0-9]", "")) << 10;
      }
    }
    throw new IOException("/proc/" + pid + "/status has no VmHWM");
  }

  private Path proc(String file) throws IOException {
    Path path = Path.of("/proc", Long.toString(pid), file);
    if (!Files.exists(path)) {
      throw new IOException(
          "process " + pid + " of the mount at " + mount.root() + " is not visible from here");
    }
    return path;
  }
}
