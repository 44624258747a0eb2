package io.curvefs.client.job;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedTransferQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The heap and the threads of all tree jobs and warmups of a mount. Each job draws from it through
 * a {@link JobReservation}, within its user's share ({@link SharedResource}). Thread-safe.
 *
 * <p>Invariant: a job waits for the budget only before it starts, while it holds nothing. A running
 * job that gets no more continues with what it has, or fails. Waits therefore form no cycle.
 *
 * <p>A rollback cannot be divided, so the plans of rollbacks have a pool of their own, as large as
 * the budget's memory. Only while other plans fill it does a plan count against its user's share.
 */
public final class JobBudget {
  /** For jobs outside a mount, whose process limits them. */
  static final JobBudget UNLIMITED = new JobBudget(1L << 56, 1 << 28);

  private static final int HEAP_PART = 4;
  private static final int THREADS_PER_CORE = 24;
  private static final int THREADS_MIN = 768;
  private static final long GUARANTEED_BYTES = 8 << 20;
  private static final int GUARANTEED_THREADS = 32;
  private static final int IDLE_SECONDS = 2;

  /** Tree jobs recurse once per directory level. The stack is only reserved until it is used. */
  private static final long STACK_BYTES = 32 << 20;

  // This object's lock guards these five, and all reservations. No other lock is taken under it.
  final SharedResource memory;
  final SharedResource threads;

  /** For each user, the number of jobs that have workers. */
  final Map<Integer, Integer> parallelJobs = new HashMap<>();

  /** For each user, the optional bytes of their jobs, apart from those of workers. */
  final Map<Integer, Long> bufferBytes = new HashMap<>();

  /** The bytes taken from the pool for plans. */
  long planBytes;

  /** Runs a task for which a thread is reserved. */
  final Executor pool;

  private final List<JobScheduler<?, ?>> schedulers = new CopyOnWriteArrayList<>();

  /** Takes a task only for an idle thread, so that the pool grows instead of queueing. */
  private static final class HandoffQueue extends LinkedTransferQueue<Runnable> {
    private static final long serialVersionUID = 1;

    @Override
    public boolean offer(Runnable task) {
      return tryTransfer(task);
    }
  }

  public JobBudget(long bytesMax, int threadsMax) {
    this.memory = new SharedResource(bytesMax, GUARANTEED_BYTES);
    this.threads = new SharedResource(threadsMax, GUARANTEED_THREADS);
    HandoffQueue tasks = new HandoffQueue();
    // A full pool has a thread that has returned its reservation, and is about to become idle.
    this.pool =
        new ThreadPoolExecutor(
            0,
            threadsMax,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            tasks,
            JobBudget::newThread,
            (task, full) -> tasks.put(task));
  }

  /** Returns the budget of a mount. Stacks take memory too, so each MiB of heap allows a thread. */
  public static JobBudget forHost(long heapBytes, int cores) {
    long threads = Math.min(heapBytes >> 20, Math.max(THREADS_MIN, THREADS_PER_CORE * cores));
    return new JobBudget(heapBytes / HEAP_PART, (int) threads);
  }

  /** Returns a daemon thread with enough stack to run a job. */
  public static Thread newThread(Runnable work) {
    Thread thread = new Thread(null, work, "job", STACK_BYTES);
    thread.setDaemon(true);
    return thread;
  }

  /**
   * Returns a reservation that holds nothing until it is admitted.
   *
   * @param bytes the memory with which the job can run, if slowly
   * @param threads likewise, including the job's own
   */
  public JobReservation newReservation(int uid, long bytes, int threads) {
    return new JobReservation(this, uid, bytes, threads);
  }

  public synchronized long bytesUsed() {
    return memory.used();
  }

  public synchronized long threadsUsed() {
    return threads.used();
  }

  /** Returns the number of queued jobs. */
  public int waitingCount() {
    return schedulers.stream().mapToInt(JobScheduler::waitingCount).sum();
  }

  public void registerMetrics(MeterRegistry registry) {
    Gauge.builder("curvefs.jobbudget.memory.bytes", this::bytesUsed).register(registry);
    Gauge.builder("curvefs.jobbudget.memory.limit.bytes", memory::total).register(registry);
    Gauge.builder("curvefs.jobbudget.threads", this::threadsUsed).register(registry);
    Gauge.builder("curvefs.jobbudget.threads.limit", threads::total).register(registry);
    Gauge.builder("curvefs.jobbudget.waiting", this::waitingCount).register(registry);
  }

  void addScheduler(JobScheduler<?, ?> scheduler) {
    schedulers.add(scheduler);
  }

  void removeScheduler(JobScheduler<?, ?> scheduler) {
    schedulers.remove(scheduler);
  }

  /** Starts the jobs that fit after something was returned. Call it without this object's lock. */
  void released() {
    for (JobScheduler<?, ?> scheduler : schedulers) {
      if (scheduler.waitingCount() > 0) {
        scheduler.startJobs();
      }
    }
  }
}
