package io.curvefs.client.job;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers jobs by id, queues and runs them, and stops them at unmount. A job stays registered
 * until the scheduler's owner removes it. Thread-safe, and queries take no lock.
 *
 * <p>Users share the scheduler fairly: none can take all slots ({@link #hasRoomFor}), and no job
 * waits unless a job of the same user is running in its queue.
 */
public final class JobScheduler<K extends Comparable<K>, J> {
  private static final Logger log = LoggerFactory.getLogger(JobScheduler.class);

  private final int slots;
  private final ToIntFunction<J> uidOf;
  private final Consumer<J> runner;
  private final Map<K, J> jobs = new ConcurrentSkipListMap<>();
  private final Map<JobQueue, QueueState> queues = new ConcurrentHashMap<>();
  private volatile boolean stopped;

  /**
   * Jobs wait only for jobs of the same queue.
   *
   * @param runningMax the number of running jobs from which only a user without one starts another
   */
  public record JobQueue(int runningMax, ThreadFactory threads) {}

  /** The jobs of one queue. The lists are guarded by the scheduler's lock. */
  private final class QueueState {
    final int runningMax;
    final ExecutorService threads;
    final List<J> waiting = new ArrayList<>();
    final List<J> running = new ArrayList<>();

    QueueState(JobQueue queue) {
      this.runningMax = queue.runningMax();
      this.threads = Executors.newCachedThreadPool(queue.threads());
    }

    /**
     * Takes the oldest job of the user with the fewest running jobs, if it may start. Each
     * submission and each end of a job lets at most one job start.
     */
    @Nullable J takeNext() {
      J next = waiting.stream().min(Comparator.comparingLong(this::runningOfUser)).orElse(null);
      if (next == null || (running.size() >= runningMax && runningOfUser(next) > 0)) {
        return null;
      }
      waiting.remove(next);
      running.add(next);
      return next;
    }

    private long runningOfUser(J job) {
      return count(running, uidOf.applyAsInt(job));
    }
  }

  /**
   * Creates a scheduler.
   *
   * @param slots the number of jobs for {@link #hasRoomFor}; one user can have half of them
   * @param uidOf returns the user of a job
   * @param runner runs a job to its end, on a thread of its queue
   */
  public JobScheduler(int slots, ToIntFunction<J> uidOf, Consumer<J> runner) {
    this.slots = slots;
    this.uidOf = uidOf;
    this.runner = runner;
  }

  /**
   * Whether a user may take another slot: only while more are free than the user has. A user
   * therefore gets at most half of the slots that the others leave.
   */
  public static boolean isWithinShare(long ofUser, long ofAll, int slots) {
    return ofUser < slots - ofAll;
  }

  /** Whether a new job of this user is within the user's share. Ask before {@link #submit}. */
  public boolean hasRoomFor(int uid) {
    return isWithinShare(countOf(uid), jobs.size(), slots);
  }

  /** Returns the number of a user's registered jobs. */
  public long countOf(int uid) {
    return count(jobs.values(), uid);
  }

  private long count(Collection<J> among, int uid) {
    return among.stream().filter(job -> uidOf.applyAsInt(job) == uid).count();
  }

  /**
   * Registers a job, and runs it as soon as its queue allows.
   *
   * @throws ErrorCodeException EEXIST if the id is in use; EBUSY after {@link #stop}
   */
  public synchronized void submit(K id, J job, JobQueue queue) throws ErrorCodeException {
    if (stopped || jobs.putIfAbsent(id, job) != null) {
      throw new ErrorCodeException(stopped ? ErrorCode.EBUSY : ErrorCode.EEXIST);
    }
    QueueState state = queues.computeIfAbsent(queue, QueueState::new);
    state.waiting.add(job);
    J first = state.takeNext();
    if (first != null) {
      state.threads.execute(() -> work(state, first));
    }
  }

  /** Runs a job, and then the jobs that can start in its place. */
  private void work(QueueState queue, J first) {
    for (J job = first; job != null; job = successor(queue, job)) {
      try {
        runner.accept(job);
      } catch (RuntimeException | Error e) {
        log.error("a job failed unexpectedly", e);
      }
      if (Thread.interrupted() && stopped) {
        return;
      }
    }
  }

  private synchronized @Nullable J successor(QueueState queue, J ended) {
    queue.running.remove(ended);
    return queue.takeNext();
  }

  /** Keeps a queued job from ever running. Returns false if it is no longer queued. */
  public synchronized boolean dequeue(J job) {
    return queues.values().stream().anyMatch(queue -> queue.waiting.remove(job));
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
    queues.values().forEach(queue -> queue.threads.shutdown());
  }

  /**
   * Waits for the jobs after {@link #stop}.
   *
   * @param timeout for each queue
   * @param overdue receives the threads of each queue whose jobs have not ended
   */
  public void awaitStopped(Duration timeout, Consumer<ExecutorService> overdue) {
    for (QueueState queue : queues.values()) {
      ExecutorService pool = queue.threads;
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
