package io.curvefs.runtime.metrics;

import com.sun.management.OperatingSystemMXBean;
import com.sun.management.UnixOperatingSystemMXBean;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryMXBean;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Meters for this process's resource usage; see proc(5). */
public final class ProcessMeters {
  private static final Path STATUS = Path.of("/proc/self/status");
  private static final Pattern RESIDENT = Pattern.compile("(?m)^VmRSS:\\s*(\\d+) kB");

  private ProcessMeters() {}

  public static void register(MeterRegistry registry) {
    OperatingSystemMXBean system =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    MemoryMXBean memory = ManagementFactory.getMemoryMXBean();
    FunctionCounter.builder("process.cpu.seconds", system, bean -> cpuNanos() / 1e9)
        .register(registry);
    RunQueueTime runQueue = new RunQueueTime(Path.of("/proc/self/task"));
    // The registry refers only weakly to a counter's object, so the function holds this one.
    FunctionCounter.builder("process.cpu.wait.seconds", system, bean -> runQueue.seconds())
        .register(registry);
    double started = ManagementFactory.getRuntimeMXBean().getStartTime() / 1e3;
    Gauge.builder("process.start.time.seconds", () -> started).register(registry);
    Gauge.builder("process.resident.memory.bytes", () -> residentBytes()).register(registry);
    Gauge.builder("process.heap.bytes", memory, bean -> bean.getHeapMemoryUsage().getUsed())
        .register(registry);
    Gauge.builder("process.open.fds", system, ProcessMeters::openFiles).register(registry);
  }

  public static long cpuNanos() {
    OperatingSystemMXBean system =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    return Math.max(0, system.getProcessCpuTime());
  }

  /** Returns NaN if /proc is unavailable. */
  public static double residentBytes() {
    return residentBytes(STATUS);
  }

  static double residentBytes(Path status) {
    try {
      Matcher line = RESIDENT.matcher(Files.readString(status, StandardCharsets.ISO_8859_1));
      return line.find() ? Double.parseDouble(line.group(1)) * 1024 : Double.NaN;
    } catch (IOException e) {
      return Double.NaN;
    }
  }

  private static double openFiles(OperatingSystemMXBean system) {
    return system instanceof UnixOperatingSystemMXBean unix
        ? unix.getOpenFileDescriptorCount()
        : Double.NaN;
  }
}
