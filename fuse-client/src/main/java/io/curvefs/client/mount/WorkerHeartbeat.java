package io.curvefs.client.mount;

import io.curvefs.cache.queue.AbandonableCallRunner;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;

/**
 * Tells the supervisor that the JVM runs, has no deadlock and is not thrashing. Uses no server,
 * disk, log or lock of the mount, so heartbeats continue through every outage. Confined to its
 * thread.
 *
 * <p>The supervisor counts its own read timeouts instead of reading a clock, so a freeze of both
 * processes is no hang. A request that waits forever without a cycle of locks is not detected.
 */
final class WorkerHeartbeat {
  /** The supervisor counts only whole seconds of silence, which it also needs in an upgrade. */
  private static final Duration INTERVAL = Duration.ofMillis(2500);

  private static final Set<String> FULL_COLLECTORS =
      Set.of("MarkSweepCompact", "G1 Old Generation", "PS MarkSweep");

  /** The share of time in full garbage collections from which the JVM is thrashing. */
  private static final double THRASHING_SHARE = 0.9;

  private long checkedAtMillis;
  private long collectedMillis;

  /** Sends the first heartbeat before it returns, and the others until the process exits. */
  static void start(Runnable send) {
    send.run();
    AbandonableCallRunner.daemon("supervisor-heartbeat", () -> new WorkerHeartbeat().run(send))
        .start();
  }

  private void run(Runnable send) {
    while (true) {
      LockSupport.parkNanos(INTERVAL.toNanos());
      if (isHealthy(ManagementFactory.getRuntimeMXBean().getUptime(), fullCollectionMillis())) {
        send.run();
      }
    }
  }

  /** Checks the time since the previous call. Both arguments count from the start of the JVM. */
  boolean isHealthy(long uptimeMillis, long fullCollectionMillis) {
    boolean isThrashing =
        fullCollectionMillis - collectedMillis > THRASHING_SHARE * (uptimeMillis - checkedAtMillis);
    checkedAtMillis = uptimeMillis;
    collectedMillis = fullCollectionMillis;
    return !isThrashing && ManagementFactory.getThreadMXBean().findDeadlockedThreads() == null;
  }

  private static long fullCollectionMillis() {
    return ManagementFactory.getGarbageCollectorMXBeans().stream()
        .filter(collector -> FULL_COLLECTORS.contains(collector.getName()))
        .mapToLong(GarbageCollectorMXBean::getCollectionTime)
        .sum();
  }
}
