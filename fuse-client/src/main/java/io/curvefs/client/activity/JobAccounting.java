package io.curvefs.client.activity;

import io.curvefs.client.activity.CallerThread.Assignment;
import io.curvefs.client.control.activity.JobKey;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import io.curvefs.runtime.time.PoolSize;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Charges each request to the job of its calling thread. A request takes no lock unless its thread
 * is new or due for another lookup. Thread-safe.
 */
public final class JobAccounting {
  /** How long a lookup is valid: threads move between cgroups, and their ids are reused. */
  static final long ASSIGNMENT_NANOS = Duration.ofSeconds(10).toNanos();

  /** From this age, a request starts the next lookup in the background. */
  private static final long REFRESH_NANOS = ASSIGNMENT_NANOS / 2;

  static final int THREADS_MAX = 8192;
  private static final int WATCHERS_MAX = 1024;
  private static final int LOOKUP_THREADS = 8;
  private static final long LOOKUP_SECONDS_MAX = 2;

  final Path proc;
  final LongSupplier nanoTime;
  final ProcessTable processes;
  final JobTable jobs = new JobTable();

  /** By uid and thread id. */
  private final Map<Long, CallerThread> threads = new ConcurrentHashMap<>();

  /** The time of the last sample, by the id of each process whose descendants are watched. */
  private final Map<Integer, Long> watchers = new ConcurrentHashMap<>();

  /** A lookup can wait for the kernel, which can wait for the request, so it needs a timeout. */
  private final ThreadPoolExecutor lookups =
      new ThreadPoolExecutor(
          PoolSize.of(LOOKUP_THREADS),
          PoolSize.of(LOOKUP_THREADS),
          1,
          TimeUnit.MINUTES,
          new LinkedBlockingQueue<>(THREADS_MAX),
          work -> {
            Thread thread = new Thread(work, "job-lookup");
            thread.setDaemon(true);
            return thread;
          });

  /** Earlier lookups are invalid, because they did not know the newest watcher. */
  private volatile long watchedNanos;

  public JobAccounting(Path proc, LongSupplier nanoTime) {
    this.proc = proc;
    this.nanoTime = nanoTime;
    this.processes = new ProcessTable(proc);
    this.watchedNanos = nanoTime.getAsLong();
    lookups.allowCoreThreadTimeOut(true);
  }

  /** Accounts for the requests that one thread of the mount serves. That thread must create it. */
  public final class Recorder {
    private final TierTrace trace = TierTrace.current();
    private @Nullable CallerThread caller;
    private @Nullable JobCounters job;
    private long beganNanos;

    /**
     * Starts a request.
     *
     * @param thread the id of the calling thread; 0 if it is unknown
     * @param tier see {@link TierTrace#begin}
     */
    public void begin(int uid, int thread, ServiceTier tier, long now) {
      caller = thread(uid, thread, now);
      job = caller.assignment.job();
      beganNanos = now;
      trace.begin(tier);
      caller.busy.begin(now);
      job.busy.begin(now);
    }

    /** Counts the caller as waiting for a file lock until the request has been answered. */
    public void waitsForLock(CompletableFuture<?> answered) {
      CallerThread waiter = caller;
      if (waiter != null) {
        waiter.locks.blocked.begin(nanoTime.getAsLong());
        var unused =
            answered.whenComplete(
                (result, failure) -> {
                  long now = nanoTime.getAsLong();
                  waiter.usedNanos = now;
                  waiter.locks.blocked.end(now);
                });
      }
    }

    /** Records that the request, a non-blocking attempt to lock a file, is denied. */
    public void lockDenied(long inode) {
      if (caller != null) {
        caller.locks.denied(inode, nanoTime.getAsLong());
      }
    }

    /** Ends the request, if one has begun. */
    public void end(long now) {
      if (caller != null && job != null) {
        job.record(trace, now - beganNanos);
        job.busy.end(now);
        caller.usedNanos = now;
        caller.busy.end(now);
        caller = null;
      }
    }
  }

  public Recorder newRecorder() {
    return new Recorder();
  }

  /** Returns the process of a thread that has a request in flight, or else the thread's own id. */
  public int processOf(int uid, int thread) {
    return thread == 0 ? 0 : thread(uid, thread, nanoTime.getAsLong()).assignment.process().pid();
  }

  /**
   * Returns the Slurm job, pod or container of a thread that has a request in flight, such as
   * "slurm job 42"; empty if it has none or is unknown.
   */
  public String jobOf(int uid, int thread) {
    JobKey job = thread(uid, thread, nanoTime.getAsLong()).assignment.process().job();
    boolean isKnown = !job.sandbox().equals(JobKey.UNKNOWN);
    return isKnown && !(job.sandbox().isEmpty() && job.slurmJob().isEmpty())
        ? new JobKey(job.uid(), job.sandbox(), job.slurmJob(), 0).label()
        : "";
  }

  private CallerThread thread(int uid, int id, long now) {
    long key = ((long) uid << Integer.SIZE) | id;
    CallerThread known = threads.get(key);
    if (known != null) {
      Assignment current = known.assignment;
      long assigned = current.nanos();
      if (now - assigned < ASSIGNMENT_NANOS && assigned - watchedNanos >= 0) {
        if (now - assigned >= REFRESH_NANOS
            && current.refreshStarted().compareAndSet(false, true)) {
          refresh(uid, known, now);
        }
        return known;
      }
    }
    Assignment assignment = assign(lookUp(uid, id), now);
    if (known != null) {
      known.assignment = assignment;
      return known;
    }
    if (threads.size() >= THREADS_MAX) {
      threads.values().removeIf(thread -> !thread.isWaiting());
    }
    return threads.computeIfAbsent(key, same -> new CallerThread(id, assignment));
  }

  private Assignment assign(ProcessTable.Entry process, long lookupNanos) {
    JobCounters job = jobs.assign(process.job(), nanoTime.getAsLong());
    job.lastAssigned = process;
    return new Assignment(process, job, lookupNanos, new AtomicBoolean());
  }

  private void refresh(int uid, CallerThread thread, long now) {
    try {
      lookups.execute(
          () -> {
            ProcessTable.Entry process = find(uid, thread.id);
            if (!process.job().sandbox().equals(JobKey.UNKNOWN)) { // else it may have just exited
              thread.assignment = assign(process, now);
            }
          });
    } catch (RejectedExecutionException | OutOfMemoryError e) {
      // A request looks the thread up when its assignment has expired.
    }
  }

  private ProcessTable.Entry find(int uid, int thread) {
    long now = nanoTime.getAsLong();
    watchers.values().removeIf(sampled -> now - sampled > JobTable.IDLE_NANOS);
    return processes.find(Integer.toUnsignedLong(uid), thread, watchers.keySet());
  }

  ProcessTable.Entry lookUp(int uid, int thread) {
    try {
      return lookups.submit(() -> find(uid, thread)).get(LOOKUP_SECONDS_MAX, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (ExecutionException
        | TimeoutException
        | RejectedExecutionException
        | OutOfMemoryError e) {
      // The request is served regardless, also at the host's limit of threads.
    }
    return ProcessTable.Entry.unknown(Integer.toUnsignedLong(uid), thread);
  }

  /** Counts the descendants of a process's parent separately for a while, and returns their job. */
  JobKey watchSiblings(ProcessTable.Entry process) {
    JobKey job = process.job();
    int parent = processes.parent(process.pid());
    if (job.sandbox().equals(JobKey.UNKNOWN)
        || !processes.haveSameUser(process.pid(), parent)
        || (watchers.size() >= WATCHERS_MAX && !watchers.containsKey(parent))) {
      return job;
    }
    if (watchers.put(parent, nanoTime.getAsLong()) == null) {
      watchedNanos = nanoTime.getAsLong();
    }
    return new JobKey(job.uid(), job.sandbox(), job.slurmJob(), parent);
  }

  /** Returns a live view, from which the caller may remove threads. */
  Collection<CallerThread> threads() {
    return threads.values();
  }
}
