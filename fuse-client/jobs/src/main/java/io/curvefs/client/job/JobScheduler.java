package io.curvefs.client.job;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queues and runs a mount's background jobs, such as warmups, and stops them at unmount. A job
 * stays registered under its id until the scheduler's owner removes it. Thread-safe, and queries
 * take no lock.
 *
 * <p>Users share the scheduler fairly. No user can take all slots ({@link #hasRoomFor}). A job
 * waits only for jobs of the same user in its queue, or for capacity in the {@link JobBudget}. For
 * example, if one user's jobs have filled a queue, another user's first job still starts
 * immediately, provided that the budget admits it.
 *
 * <p>The scheduler admits each job's reservation in the budget, and the scheduler's owner closes
 * it.
 */
public final class JobScheduler<K extends Comparable<K>, J> {
  private static final Logger log = LoggerFactory.getLogger(JobScheduler.class);

  private final JobBudget budget;
  private final int slots;
  private final Function<J, JobReservation> reservationOf;
  private final Consumer<J> runner;
  private final Map<K, J> jobs = new ConcurrentSkipListMap<>();
  private volatile boolean stopped;

  /** The number of queued jobs. It is changed only under this object's lock. */
  private volatile int waitingCount;

  @GuardedBy("this")
  private final Map<JobQueue, QueueState> queues = new LinkedHashMap<>();

  @GuardedBy("this")
  private final Set<Thread> threads = new HashSet<>();

  /**
   * Identifies a queue of jobs. A user's first job in a queue does not wait for that user's jobs in
   * other queues.
   *
   * @param runningMax once this many of the queue's jobs are running, a job starts only if its user
   *     has none running in the queue
   */
  public record JobQueue(String name, int runningMax) {}

  /** The jobs of one queue. The lists are guarded by the scheduler's lock. */
  private final class QueueState {
    final int runningMax;
    final List<J> waiting = new ArrayList<>();
    final List<J> running = new ArrayList<>();

    QueueState(JobQueue queue) {
      this.runningMax = queue.runningMax();
    }

    /**
     * Moves the next job that may start to the running jobs, and returns it, or null if there is
     * none. Each user's oldest job is a candidate, and users with fewer running jobs come first.
     */
    @Nullable J takeNext() {
      Map<Integer, J> oldest = new LinkedHashMap<>();
      for (J job : waiting) {
        if (!oldest.containsKey(uidOf(job)) || reservationOf.apply(job).isAdmitted()) {
          // A job whose reservation the owner has already admitted goes first, so that it does not
          // occupy the budget while it waits for an older job.
          oldest.put(uidOf(job), job);
        }
      }
      List<J> candidates = new ArrayList<>(oldest.values());
      candidates.sort(Comparator.comparingLong(this::runningOfUser));
      for (J next : candidates) {
        boolean isFirst = runningOfUser(next) == 0;
        if (!isFirst && running.size() >= runningMax) {
          break;
        }
        if (reservationOf.apply(next).tryAdmit(isFirst)) {
          waiting.remove(next);
          running.add(next);
          return next;
        }
      }
      return null;
    }

    private long runningOfUser(J job) {
      return count(running, uidOf(job));
    }
  }

  /**
   * Creates a scheduler.
   *
   * @param slots the number of jobs for {@link #hasRoomFor}; one user can have half of them
   * @param runner runs a job to its end, on a thread of the budget
   */
  public JobScheduler(
      JobBudget budget, int slots, Function<J, JobReservation> reservationOf, Consumer<J> runner) {
    this.budget = budget;
    this.slots = slots;
    this.reservationOf = reservationOf;
    this.runner = runner;
    budget.addScheduler(this);
  }

  private int uidOf(J job) {
    return reservationOf.apply(job).uid();
  }

  /**
   * Returns whether a user may take another slot, which requires that more slots are free than the
   * user already has. A user therefore gets at most half of the slots that the others leave. For
   * example, of 100 slots the first user can take 50, and a second user then 25.
   */
  public static boolean isWithinShare(long ofUser, long ofAll, int slots) {
    return ofUser < slots - ofAll;
  }

  /**
   * Returns whether a new job of this user is within the user's share of the slots. The caller must
   * check this before {@link #submit}.
   */
  public boolean hasRoomFor(int uid) {
    return isWithinShare(countOf(uid), jobs.size(), slots);
  }

  /** Returns the number of a user's registered jobs. */
  public long countOf(int uid) {
    return count(jobs.values(), uid);
  }

  private long count(Collection<J> among, int uid) {
    return among.stream().filter(job -> uidOf(job) == uid).count();
  }

  /**
   * Registers a job, and runs it as soon as its queue and the budget allow.
   *
   * @throws ErrorCodeException EEXIST if the id is in use; EBUSY after {@link #stop}
   */
  public synchronized void submit(K id, J job, JobQueue queue) throws ErrorCodeException {
    if (stopped || jobs.putIfAbsent(id, job) != null) {
      throw new ErrorCodeException(stopped ? ErrorCode.EBUSY : ErrorCode.EEXIST);
    }
    QueueState state = queues.computeIfAbsent(queue, QueueState::new);
    state.waiting.add(job);
    // Count the job before trying to start it, so that a concurrent release of budget does not miss
    // it.
    countWaiting(1);
    startJobs();
    if (state.running.size() < state.runningMax) {
      reservationOf.apply(job).markWaiting();
    }
  }

  int waitingCount() {
    return waitingCount;
  }

  private synchronized void countWaiting(int change) {
    waitingCount += change;
  }

  synchronized void startJobs() {
    for (QueueState queue : queues.values()) {
      for (J next; !stopped && (next = queue.takeNext()) != null; ) {
        J job = next;
        countWaiting(-1);
        budget.pool.execute(() -> work(queue, job));
      }
    }
  }

  private void work(QueueState queue, J job) {
    synchronized (this) {
      threads.add(Thread.currentThread());
    }
    try {
      runner.accept(job);
    } catch (RuntimeException | Error e) {
      log.error("a job failed unexpectedly", e);
    }
    synchronized (this) {
      threads.remove(Thread.currentThread());
      queue.running.remove(job);
      notifyAll();
      startJobs();
    }
  }

  /** Keeps a queued job from ever running. Returns false if it is no longer queued. */
  public synchronized boolean dequeue(J job) {
    boolean wasQueued = queues.values().stream().anyMatch(queue -> queue.waiting.remove(job));
    countWaiting(wasQueued ? -1 : 0);
    return wasQueued;
  }

  public @Nullable J get(K id) {
    return jobs.get(id);
  }

  /**
   * Returns a live view of the jobs, in the order of their ids. Removing a job from the view
   * unregisters it.
   */
  public Collection<J> all() {
    return jobs.values();
  }

  public boolean isStopped() {
    return stopped;
  }

  /** Rejects new jobs and signals the others. Queued jobs never run. */
  public synchronized void stop(Consumer<J> signal) {
    stopped = true;
    jobs.values().forEach(signal);
    budget.removeScheduler(this);
  }

  /** Waits for the running jobs after {@link #stop}, and returns whether all have ended. */
  public synchronized boolean awaitStopped(Duration timeout) {
    long deadline = System.nanoTime() + timeout.toNanos();
    while (queues.values().stream().anyMatch(queue -> !queue.running.isEmpty())) {
      long left = deadline - System.nanoTime();
      if (left <= 0) {
        return false;
      }
      try {
        TimeUnit.NANOSECONDS.timedWait(this, left);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return false;
      }
    }
    return true;
  }

  /** Interrupts the threads of the running jobs. */
  public synchronized void interruptRunning() {
    threads.forEach(Thread::interrupt);
  }
}
