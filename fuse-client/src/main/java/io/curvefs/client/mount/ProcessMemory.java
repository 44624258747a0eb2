package io.curvefs.client.mount;

import com.sun.management.HotSpotDiagnosticMXBean;
import io.curvefs.cache.page.PagePool;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.metrics.ProcessMeters;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryType;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Returns this process's unused memory to the system: the memory tier's, the page pool's, the
 * request threads' buffers, the Java heap's and malloc's. The JVM resizes its heap after a
 * collection to keep the free share between two limits, which this class sets.
 */
final class ProcessMemory implements IdleMemoryTrimmer.Target, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ProcessMemory.class);

  private static final String FREE_PERCENT_MIN = "MinHeapFreeRatio";
  private static final String FREE_PERCENT_MAX = "MaxHeapFreeRatio";
  private static final String CONCURRENT_CYCLE_MILLIS = "G1PeriodicGCInterval";

  /** A full collection of more than this would pause the mount for too long. */
  private static final long FULL_COLLECTION_BYTES_MAX = 192L << 20;

  /** Up to this size, the heap grows in large steps, so that work soon has room again. */
  private static final long SMALL_HEAP_BYTES = 64L << 20;

  private static final int SMALL_HEAP_FREE_PERCENT = 70;
  private static final int IDLE_FREE_PERCENT = 20;

  private final ScheduledExecutorService timer =
      Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("memory-trim", true));
  private final HotSpotDiagnosticMXBean jvm =
      ManagementFactory.getPlatformMXBean(HotSpotDiagnosticMXBean.class);
  private final long freePercentMin = option(FREE_PERCENT_MIN);
  private final long freePercentMax = option(FREE_PERCENT_MAX);
  private final long concurrentCycleMillis = option(CONCURRENT_CYCLE_MILLIS);
  private final Runnable releaseBuffers;

  /** Whether G1 has been asked to shrink a large heap. Only the timer's thread uses it. */
  private boolean awaitsConcurrentCycle;

  private ProcessMemory(Runnable releaseBuffers) {
    this.releaseBuffers = releaseBuffers;
  }

  /** Trims until it is closed. */
  static ProcessMemory startTrimming(DataPath path, PagePool pool, Runnable releaseBuffers) {
    ProcessMemory memory = new ProcessMemory(releaseBuffers);
    IdleMemoryTrimmer trimmer = new IdleMemoryTrimmer(memory);
    memory.timer.execute(memory::sizeHeapForWork);
    memory.everyPeriod(
        () -> {
          path.caches().trim();
          pool.trim();
          trimmer.check();
          memory.sizeHeapForWork();
        });
    return memory;
  }

  private void everyPeriod(Runnable task) {
    long seconds = IdleMemoryTrimmer.PERIOD.toSeconds();
    timer.scheduleWithFixedDelay(
        () -> {
          try {
            task.run();
          } catch (RuntimeException e) {
            log.warn("cannot return unused memory to the system: {}", e.toString());
          }
        },
        seconds,
        seconds,
        TimeUnit.SECONDS);
  }

  @Override
  public long cpuNanos() {
    return ProcessMeters.cpuNanos();
  }

  @Override
  public long residentBytes() {
    return (long) ProcessMeters.residentBytes();
  }

  @Override
  public void beginTrim() {
    releaseBuffers.run();
    setFreePercent(IDLE_FREE_PERCENT / 2, IDLE_FREE_PERCENT);
    if (oldGenerationBytes() <= FULL_COLLECTION_BYTES_MAX) {
      System.gc();
    } else { // at least one cycle within the next period; other collectors ignore the option
      awaitsConcurrentCycle = true;
      setOption(CONCURRENT_CYCLE_MILLIS, IdleMemoryTrimmer.PERIOD.toMillis() / 2);
    }
    LibC.INSTANCE.malloc_trim(0);
  }

  @Override
  public void endTrim() {
    awaitsConcurrentCycle = false;
    setOption(CONCURRENT_CYCLE_MILLIS, concurrentCycleMillis);
    LibC.INSTANCE.malloc_trim(0); // the collection has freed direct buffers in the meantime
  }

  private void sizeHeapForWork() {
    if (!awaitsConcurrentCycle) {
      long least = oldGenerationBytes() <= SMALL_HEAP_BYTES ? SMALL_HEAP_FREE_PERCENT : 0;
      setFreePercent(Math.min(Math.max(least, freePercentMin), freePercentMax), freePercentMax);
    }
  }

  /** The JVM rejects a minimum above the maximum, even between the two changes. */
  private void setFreePercent(long min, long max) {
    setOption(FREE_PERCENT_MIN, Math.min(min, option(FREE_PERCENT_MAX)));
    setOption(FREE_PERCENT_MAX, max);
    setOption(FREE_PERCENT_MIN, min);
  }

  /** The pools of the young generation support no threshold. */
  private static long oldGenerationBytes() {
    long bytes = 0;
    for (MemoryPoolMXBean pool : ManagementFactory.getMemoryPoolMXBeans()) {
      if (pool.getType() == MemoryType.HEAP && pool.isUsageThresholdSupported()) {
        bytes += pool.getUsage().getUsed();
      }
    }
    return bytes;
  }

  private long option(String name) {
    return Long.parseLong(jvm.getVMOption(name).getValue());
  }

  private void setOption(String name, long value) {
    jvm.setVMOption(name, Long.toString(value));
  }

  @Override
  public void close() {
    timer.shutdownNow();
  }
}
