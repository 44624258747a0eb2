package io.curvefs.client.job;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Registers jobs by id, queues and runs them, and stops them at unmount. A job stays registered
 * until the scheduler's owner removes it; the owner also limits their number. Thread-safe, and
 * queries take no lock.
 */
public final class JobScheduler<K extends Comparable<K>, J> {
  private static final long IDLE_SECONDS = 10;

  private final Consumer<J> runner;
  private final Map<K, J> jobs = new ConcurrentSkipListMap<>();
  private final Map<JobQueue, ThreadPoolExecutor> pools = new ConcurrentHashMap<>();
  private volatile boolean stopped;

  /** Jobs wait only for earlier jobs of the same queue. */
  public record JobQueue(int runningMax, ThreadFactory threads) {
    private ThreadPoolExecutor newPool() {
      ThreadPoolExecutor pool =
          new ThreadPoolExecutor(
              runningMax, runningMax, IDLE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>());
      pool.setThreadFactory(threads);
      pool.allowCoreThreadTimeOut(true);
      return pool;
    }
  }

  /** The tasks of one job are equal, which lets {@link #dequeue} find the queued one. */
  private record Task<T>(T job, Consumer<T> runner) implements Runnable {
    @Override
    public void run() {
      runner.accept(job);
    }
  }

  /**
   * Creates a scheduler.
   *
   * @param runner runs a job to its end, on a thread of its queue
   */
  public JobScheduler(Consumer<J> runner) {
    this.runner = runner;
  }

  /**
   * Registers a job, and runs it as soon as its queue has a free thread.
   *
   * @throws ErrorCodeException EEXIST if the id is in use; EBUSY after {@link #stop}
   */
  public synchronized void submit(K id, J job, JobQueue queue) throws ErrorCodeException {
    if (stopped || jobs.putIfAbsent(id, job) != null) {
      throw new ErrorCodeException(stopped ? ErrorCode.EBUSY : ErrorCode.EEXIST);
    }
    pools.computeIfAbsent(queue, JobQueue::newPool).execute(new Task<>(job, runner));
  }

  /** Keeps a queued job from ever running. Returns false if it is no longer queued. */
  public boolean dequeue(J job) {
    return pools.values().stream().anyMatch(pool -> pool.remove(new Task<>(job, runner)));
  }

  public @Nullable J get(K id) {
    return jobs.get(id);
  }

  /** Returns a live view of the jobs in the order of their ids, through which they are removed. */
  public Collection<J> all() {
    return jobs.values();
  }

  public boolean isStopped() {
    return stopped;
  }

  /** Rejects new jobs and signals the others. Queued jobs still run, and see the signal. */
  public synchronized void stop(Consumer<J> signal) {
    stopped = true;
    jobs.values().forEach(signal);
    pools.values().forEach(ExecutorService::shutdown);
  }

  /**
   * Waits for the jobs after {@link #stop}.
   *
   * @param timeout for each queue
   * @param overdue receives the threads of each queue whose jobs have not ended
   */
  public void awaitStopped(Duration timeout, Consumer<ExecutorService> overdue) {
    for (ExecutorService pool : pools.values()) {
      try {
        pool.awaitTermination(timeout.toNanos(), TimeUnit.NANOSECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      if (!pool.isTerminated()) {
        overdue.accept(pool);
      }
    }
  }
}
