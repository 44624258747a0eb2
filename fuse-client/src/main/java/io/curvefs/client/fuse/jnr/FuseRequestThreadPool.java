package io.curvefs.client.fuse.jnr;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The threads that serve the kernel's requests. A request occupies its thread until it is answered,
 * so the pool grows as soon as all threads are busy: a cache hit never queues behind requests to
 * the object store. Threads that have not been needed for a while exit. Thread-safe.
 */
final class FuseRequestThreadPool {
  private static final Logger log = LoggerFactory.getLogger(FuseRequestThreadPool.class);

  /** The pool grows to this size, plus the threads that wait for another host's upload. */
  static final int THREADS_MAX = 2048;

  private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final int TICKS_PER_SHRINK = 20;
  private static final int CORES = Runtime.getRuntime().availableProcessors();

  private final int minThreads;
  private final Supplier<ExitReason> loop;
  private final Runnable tick;
  private final Duration drainTimeout;
  private final AtomicInteger busy = new AtomicInteger();
  private final AtomicInteger idle = new AtomicInteger();

  /** The most threads that were busy at once since the last {@link #shrink}. */
  private volatile int peak;

  /** Threads that should exit after their next request, or when they are woken. */
  private volatile int surplus;

  /** Threads that accept requests. Written under the lock. */
  private volatile int size;

  @GuardedBy("this")
  private int running;

  @GuardedBy("this")
  private boolean unmounted;

  /** Why a thread's loop has returned. */
  enum ExitReason {
    UNMOUNTED,
    FAILED,
    RETIRED
  }

  /**
   * Creates the pool.
   *
   * @param minThreads the minimum number of threads
   * @param loop serves requests, each between {@link #requestStarted} and {@link #requestFinished}
   * @param tick runs twice a second
   * @param drainTimeout how long to wait for in-flight requests at unmount
   */
  FuseRequestThreadPool(
      int minThreads, Supplier<ExitReason> loop, Runnable tick, Duration drainTimeout) {
    this.minThreads = minThreads;
    this.loop = loop;
    this.tick = tick;
    this.drainTimeout = drainTimeout;
  }

  void start() {
    for (int i = 0; i < minThreads; i++) {
      startThread(countThread());
    }
    AbandonableCallRunner.daemon("fuse-watch", this::watch).start();
  }

  /** Counts a thread that is about to start, and returns its number. */
  private synchronized int countThread() {
    running++;
    size = size + 1;
    return size - 1;
  }

  /** Called without the lock, because a start waits until the new thread is scheduled. */
  private void startThread(int number) {
    try {
      AbandonableCallRunner.daemon("fuse-" + number, this::serve).start();
    } catch (OutOfMemoryError e) {
      onExit(ExitReason.FAILED);
      throw e;
    }
  }

  private void serve() {
    ExitReason exit = ExitReason.FAILED;
    try {
      exit = loop.get();
    } finally {
      onExit(exit);
    }
  }

  private synchronized void onExit(ExitReason exit) {
    unmounted |= exit == ExitReason.UNMOUNTED;
    if (exit != ExitReason.RETIRED) {
      size = size - 1;
    }
    running--;
    notifyAll();
  }

  /** The calling thread has received a request. */
  void requestStarted() {
    int now = busy.incrementAndGet();
    if (now > peak) {
      peak = now;
    }
    if (now >= size) {
      grow();
    }
  }

  /** The calling thread starts a wait of unlimited duration, which must not hold up others. */
  void beginIdle() {
    idle.incrementAndGet();
    grow();
  }

  void endIdle() {
    idle.decrementAndGet();
  }

  private void grow() {
    int number;
    synchronized (this) {
      surplus = 0;
      if (busy.get() < size || size - idle.get() >= THREADS_MAX || unmounted) {
        return;
      }
      number = countThread();
    }
    try {
      startThread(number);
    } catch (OutOfMemoryError e) { // the host's limit of threads
      log.debug("cannot start another request thread: {}", e.getMessage());
    }
  }

  /**
   * The calling thread has served its request. With more requests than cores, it yields. Otherwise
   * it would serve requests until its time slice ends in the middle of one, which then waits for a
   * slice of every other thread.
   *
   * @return false if the thread should exit with {@link ExitReason#RETIRED}
   */
  @SuppressWarnings("ThreadPriorityCheck") // only a hint
  boolean requestFinished() {
    boolean retires = retireIfSurplus();
    if (busy.decrementAndGet() >= CORES) {
      Thread.yield();
    }
    return !retires;
  }

  /** Returns whether the calling thread should exit with {@link ExitReason#RETIRED}. */
  boolean retireIfSurplus() {
    return surplus > 0 && retire();
  }

  private synchronized boolean retire() {
    if (surplus == 0 || busy.get() >= size - 1) {
      return false;
    }
    surplus = surplus - 1;
    size = size - 1;
    return true;
  }

  private void watch() {
    try {
      for (long ticks = 1; !awaitEnd(TICK_NANOS); ticks++) {
        tick.run();
        if (ticks % TICKS_PER_SHRINK == 0) {
          shrink();
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Retires the threads that were not needed since the last call. */
  synchronized void shrink() {
    surplus = Math.max(0, size - Math.max(minThreads, peak + 1));
    peak = busy.get();
  }

  synchronized int running() {
    return running;
  }

  /** Waits for the unmount, and then for a limited time for the requests that are in flight. */
  void awaitEnd() throws InterruptedException {
    synchronized (this) {
      while (running > 0 && !unmounted) {
        wait();
      }
    }
    if (!awaitEnd(drainTimeout.toNanos())) {
      log.warn(
          "unmounted; abandoning {} requests that did not finish within {} s: a disk may be"
              + " hung or a server unreachable",
          running(),
          drainTimeout.toSeconds());
    }
  }

  private synchronized boolean awaitEnd(long nanos) throws InterruptedException {
    long end = System.nanoTime() + nanos;
    for (long left = nanos; running > 0 && left > 0; left = end - System.nanoTime()) {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
    return running == 0;
  }
}
