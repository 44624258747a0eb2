package agent;

import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.ReentrantReadWriteLock.ReadLock;
import java.util.function.Predicate;

/**
 * Samples the CPU time for which exclusive locks are held. The holder's CPU clock stands still
 * while it is descheduled, so the result does not depend on the number of cores. An instance has
 * the locks that one thread holds.
 */
public final class LockTimes {
  private static final int SITES_MAX = 1 << 14;
  private static final int DEPTH_MAX = 512;

  /** A site's first acquisitions are all timed, because a rare one may be long. */
  private static final int UNSAMPLED_ACQUISITIONS = 1024;

  private static final int SAMPLING_PERIOD = 8;

  private static final List<String> SITES = new CopyOnWriteArrayList<>();

  /** By site. A lost update only postpones the sampling. */
  private static final int[] ACQUISITIONS = new int[SITES_MAX];

  private static final Queue<Sample> SAMPLES = new ConcurrentLinkedQueue<>();
  private static final ThreadLocal<LockTimes> CURRENT = ThreadLocal.withInitial(LockTimes::new);

  private final ThreadTimes clock = ThreadTimes.current();
  private final Object[] locks = new Object[DEPTH_MAX];

  /** Null for a lock that is not timed. */
  private final Sample[] samples = new Sample[DEPTH_MAX];

  private int depth;

  private static final class Sample {
    final Thread thread = Thread.currentThread();
    Object lock;
    int site;
    int weight;
    int waits;
    long nanos;
    long wallNanos;
  }

  private LockTimes() {}

  static synchronized int addSite(String name) {
    SITES.add(name);
    return SITES.size() - 1;
  }

  public static void acquired(Object lock, int site) {
    if (lock instanceof ReadLock) {
      return;
    }
    LockTimes held = CURRENT.get();
    int weight = ACQUISITIONS[site]++ < UNSAMPLED_ACQUISITIONS ? 1 : SAMPLING_PERIOD;
    if (ThreadLocalRandom.current().nextInt(weight) == 0 && held.indexOf(lock) < 0) {
      Sample sample = new Sample();
      sample.lock = lock;
      sample.site = site;
      sample.weight = weight;
      held.samples[held.depth] = sample;
      sample.nanos = -held.clock.now();
      sample.wallNanos = -held.clock.wallNanos();
    }
    held.locks[held.depth++] = lock;
  }

  public static boolean tried(Object lock, boolean isAcquired, int site) {
    if (isAcquired) {
      acquired(lock, site);
    }
    return isAcquired;
  }

  public static void releasing(Object lock) {
    LockTimes held = CURRENT.get();
    int index = held.indexOf(lock);
    if (index < 0) {
      return;
    }
    Sample sample = held.samples[index];
    if (sample != null) {
      // Unless the thread was descheduled, the wall clock is more precise: it needs no system call.
      sample.wallNanos += held.clock.wallNanos();
      sample.nanos = Math.min(sample.wallNanos, sample.nanos + held.clock.now());
      SAMPLES.add(sample);
    }
    for (held.depth--; index < held.depth; index++) {
      held.locks[index] = held.locks[index + 1];
      held.samples[index] = held.samples[index + 1];
    }
    held.samples[held.depth] = null;
  }

  /** Called with 1 before a wait for a condition, which releases its lock, and with -1 after it. */
  public static void waiting(int sign) {
    LockTimes held = CURRENT.get();
    for (int i = 0; i < held.depth; i++) {
      if (held.samples[i] != null) {
        held.samples[i].nanos += sign * held.clock.now();
        held.samples[i].waits += sign;
      }
    }
  }

  private int indexOf(Object lock) {
    int index = depth - 1;
    while (index >= 0 && locks[index] != lock) {
      index--;
    }
    return index;
  }

  /**
   * Sums the samples for each lock instance, and starts a new interval. A lock is named after the
   * site that held it longest, and the busiest lock of each name is returned.
   */
  static Map<String, Long> drain(Predicate<Thread> selected) {
    Map<Object, Map<Integer, Long>> sitesByLock = new IdentityHashMap<>();
    for (Sample sample = SAMPLES.poll(); sample != null; sample = SAMPLES.poll()) {
      // After a wait that ended with an exception, the sample is invalid.
      if (selected.test(sample.thread) && sample.waits == 0) {
        sitesByLock
            .computeIfAbsent(sample.lock, lock -> new HashMap<>())
            .merge(sample.site, sample.weight * sample.nanos, Long::sum);
      }
    }
    Arrays.fill(ACQUISITIONS, 0);
    Map<String, Long> busiest = new HashMap<>();
    for (Map<Integer, Long> sites : sitesByLock.values()) {
      int site = Collections.max(sites.entrySet(), Map.Entry.comparingByValue()).getKey();
      long nanos = sites.values().stream().mapToLong(Long::longValue).sum();
      busiest.merge(SITES.get(site), nanos, Math::max);
    }
    return busiest;
  }
}
