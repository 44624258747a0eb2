package agent;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Predicate;

/**
 * The CPU time of one thread, less that of reading the clock.
 *
 * <p>On few cores, one member of a pool may do all of its work. A pool is therefore charged its
 * total time divided by its size, and separately its longest task, which no other member can share.
 */
public final class ThreadTimes {
  private static final ThreadMXBean CLOCK = ManagementFactory.getThreadMXBean();
  private static final int CORES = Runtime.getRuntime().availableProcessors();

  /** A reading that seems to take longer was interrupted. */
  private static final long READING_NANOS_MAX = 3_000;

  private static final Map<Thread, ThreadTimes> ALL = new ConcurrentHashMap<>();
  private static final ThreadLocal<ThreadTimes> CURRENT =
      ThreadLocal.withInitial(() -> of(Thread.currentThread()));

  private final Thread thread;
  private volatile long overheadNanos;

  // Guarded by this.
  private Pool pool;
  private long exitNanos;
  private long drainedNanos;
  private long taskStartNanos;
  private long longestTaskNanos;

  private record Pool(Object identity, int size) {}

  private ThreadTimes(Thread thread) {
    this.thread = thread;
    if (thread instanceof ForkJoinWorkerThread worker) {
      pool = new Pool(worker.getPool(), worker.getPool().getParallelism());
    } else if (thread.getName().matches("fuse-\\d+")) {
      pool = new Pool("fuse", CORES);
    }
  }

  private static ThreadTimes of(Thread thread) {
    return ALL.computeIfAbsent(thread, ThreadTimes::new);
  }

  static ThreadTimes current() {
    return CURRENT.get();
  }

  /** Only for the current thread. The first reading warms the caches for the two that count. */
  long now() {
    CLOCK.getCurrentThreadCpuTime();
    long first = CLOCK.getCurrentThreadCpuTime();
    long second = CLOCK.getCurrentThreadCpuTime();
    overheadNanos += 3 * Math.min(second - first, READING_NANOS_MAX);
    return second - overheadNanos;
  }

  /** The wall clock, less the same overhead as {@link #now}. */
  long wallNanos() {
    return System.nanoTime() - overheadNanos;
  }

  public static void taskStarting(ThreadPoolExecutor executor) {
    int size =
        executor instanceof ScheduledThreadPoolExecutor
            ? Math.max(1, executor.getCorePoolSize())
            : executor.getMaximumPoolSize();
    ThreadTimes times = current();
    synchronized (times) {
      times.pool = new Pool(executor, Math.min(CORES, size));
      times.endTask(times.now());
    }
  }

  public static void exiting() {
    ThreadTimes times = current();
    synchronized (times) {
      times.exitNanos = times.now();
    }
  }

  private void endTask(long nanos) {
    longestTaskNanos = Math.max(longestTaskNanos, nanos - taskStartNanos);
    taskStartNanos = nanos;
  }

  /** Returns the largest time for each name of a thread or pool, and starts a new interval. */
  static Map<String, Long> drain(Predicate<Thread> selected) {
    Thread.getAllStackTraces().keySet().forEach(ThreadTimes::of);
    Map<String, Long> busiest = new HashMap<>();
    Map<Pool, Long> totals = new HashMap<>();
    for (ThreadTimes times : ALL.values()) {
      times.drainInto(selected.test(times.thread) ? busiest : new HashMap<>(), totals);
    }
    return busiest;
  }

  private synchronized void drainInto(Map<String, Long> busiest, Map<Pool, Long> totals) {
    long nanos = exitNanos > 0 ? exitNanos : CLOCK.getThreadCpuTime(thread.getId()) - overheadNanos;
    String name = thread.getName().replaceFirst("([-#]\\d+)+$", "");
    endTask(nanos);
    if (pool == null) {
      busiest.merge(name, nanos - drainedNanos, Math::max);
    } else {
      long share = totals.merge(pool, nanos - drainedNanos, Long::sum) / pool.size;
      busiest.merge(
          pool.size == 1 ? name : name + " (pool of " + pool.size + ")", share, Math::max);
      if (pool.size > 1 && pool.identity instanceof ThreadPoolExecutor) {
        busiest.merge(name + " (one task)", longestTaskNanos, Math::max);
      }
    }
    drainedNanos = nanos;
    longestTaskNanos = 0;
    if (!thread.isAlive()) {
      ALL.remove(thread);
    }
  }
}
