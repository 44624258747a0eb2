package io.curvefs.client.job;

import io.curvefs.client.job.SharedResource.Need;

/**
 * What one job holds of the {@link JobBudget}: a minimum from its admission, and the workers and
 * {@link MemoryAllowance}s that it adds while it runs. No method blocks. Thread-safe.
 */
public final class JobReservation implements AutoCloseable {
  public static final String WAIT_REASON =
      "other jobs use all the memory or threads that this mount has for you";

  private enum State {
    NEW,
    WAITING,
    ADMITTED,
    CLOSED
  }

  private final JobBudget budget;
  private final int uid;
  private final int minimumThreads;

  // The budget's lock guards the changes of these fields.
  private volatile State state = State.NEW;
  private long minimumBytes;
  private long requiredBytes;
  private long optionalBytes;
  private long planBytes;
  private int optionalThreads;
  private int workers;

  JobReservation(JobBudget budget, int uid, long minimumBytes, int minimumThreads) {
    this.budget = budget;
    this.uid = uid;
    this.minimumBytes = minimumBytes;
    this.minimumThreads = minimumThreads;
  }

  /**
   * Returns a reservation that grants everything and needs no closing, for work outside a mount.
   */
  public static JobReservation unlimited() {
    JobReservation reservation = JobBudget.UNLIMITED.newReservation(0, 0, 0);
    reservation.tryAdmit(true);
    return reservation;
  }

  int uid() {
    return uid;
  }

  /**
   * Takes the whole minimum, or nothing. Returns whether the job has it.
   *
   * @param isFirst whether the user has no running job that this one could wait for
   */
  public boolean tryAdmit(boolean isFirst) {
    synchronized (budget) {
      if (state == State.NEW || state == State.WAITING) {
        state = State.WAITING;
        if (fits(minimumBytes, minimumThreads, isFirst ? Need.REQUIRED : Need.FURTHER_JOB)) {
          charge(minimumBytes, minimumThreads, Need.REQUIRED);
          state = State.ADMITTED;
        }
      }
      return isAdmitted();
    }
  }

  public boolean isAdmitted() {
    return state == State.ADMITTED;
  }

  /** Tells a job's user that it waits behind one that was not admitted. */
  void markWaiting() {
    synchronized (budget) {
      state = state == State.NEW ? State.WAITING : state;
    }
  }

  /** Returns why the job cannot start; empty unless the budget is the reason. */
  public String waitReason() {
    return state == State.WAITING ? WAIT_REASON : "";
  }

  private boolean fits(long bytes, int threads, Need need) {
    return budget.memory.fits(uid, bytes, need) && budget.threads.fits(uid, threads, need);
  }

  private void charge(long bytes, int threads, Need need) {
    budget.memory.add(uid, bytes, need);
    budget.threads.add(uid, threads, need);
  }

  /** Lowers the minimum, for a job that needs less from now on. */
  public void shrinkMinimum(long bytes) {
    synchronized (budget) {
      if (isAdmitted() && bytes < minimumBytes) {
        charge(bytes - minimumBytes, 0, Need.REQUIRED);
        minimumBytes = bytes;
      }
    }
    budget.released();
  }

  /**
   * Returns an empty allowance.
   *
   * @param includedBytes the part that the minimum covers, and that is therefore always granted
   */
  public MemoryAllowance allowance(long includedBytes) {
    return new MemoryAllowance(this, includedBytes);
  }

  boolean tryGrow(long bytes, Need need) {
    synchronized (budget) {
      if (!isAdmitted() || !budget.memory.fits(uid, bytes, need)) {
        return false;
      }
      if (need != Need.OPTIONAL) {
        charge(bytes, 0, need);
        requiredBytes += bytes;
        return true;
      }
      // Buffers may be kept for hours, so they leave a third of the share to workers.
      boolean leavesRoom =
          budget.bufferBytes.getOrDefault(uid, 0L) + bytes
              <= budget.memory.optionalShare(uid) * 2 / 3;
      if (leavesRoom) {
        addOptional(bytes, 0);
      }
      return leavesRoom;
    }
  }

  long planBytesMax() {
    return budget.memory.total();
  }

  boolean tryGrowPlan(long bytes) {
    synchronized (budget) {
      boolean fits = isAdmitted() && budget.planBytes + bytes <= planBytesMax();
      if (fits) {
        addPlan(bytes);
      }
      return fits;
    }
  }

  private void addPlan(long bytes) {
    budget.planBytes += bytes;
    planBytes += bytes;
  }

  private void addOptional(long bytes, int threads) {
    charge(bytes, threads, Need.OPTIONAL);
    optionalBytes += bytes;
    optionalThreads += threads;
    if (budget.bufferBytes.merge(uid, bytes, Long::sum) == 0) {
      budget.bufferBytes.remove(uid);
    }
  }

  void shrink(long optional, long required, long plan) {
    synchronized (budget) {
      if (!isAdmitted()) {
        return;
      }
      addOptional(-optional, 0);
      charge(-required, 0, Need.REQUIRED);
      requiredBytes -= required;
      addPlan(-plan);
    }
    budget.released();
  }

  /** Reserves up to this many threads that the job creates itself, and returns their number. */
  public int reserveThreads(int wanted, long bytesEach) {
    synchronized (budget) {
      int granted = 0;
      for (; granted < wanted && isAdmitted() && fits(bytesEach, 1, Need.OPTIONAL); granted++) {
        addOptional(bytesEach, 1);
      }
      return granted;
    }
  }

  /**
   * Runs a task on another thread, unless the user's share has no room for it. The thread and the
   * memory stay reserved until the task ends, even if the job ends first.
   */
  public boolean tryStartWorker(long bytes, Runnable task) {
    synchronized (budget) {
      // With its first worker, a job claims its part of the threads of the user's other jobs.
      boolean hasRoom =
          workers == 0
              ? fits(bytes, 1, Need.FURTHER_JOB)
              : workers < workersMax() && fits(bytes, 1, Need.OPTIONAL);
      if (!isAdmitted() || !hasRoom) {
        return false;
      }
      charge(bytes, 1, Need.OPTIONAL);
      if (workers++ == 0) {
        budget.parallelJobs.merge(uid, 1, Integer::sum);
      }
    }
    try {
      budget.pool.execute(
          () -> {
            try {
              task.run();
            } finally {
              endWorker(bytes);
            }
          });
      return true;
    } catch (OutOfMemoryError noThread) { // the host's limit is lower than the budget
      endWorker(bytes);
      return false;
    }
  }

  private void endWorker(long bytes) {
    synchronized (budget) {
      charge(-bytes, -1, Need.OPTIONAL);
      if (--workers == 0) {
        budget.parallelJobs.computeIfPresent(uid, (user, jobs) -> jobs == 1 ? null : jobs - 1);
      }
    }
    budget.released();
  }

  private long workersMax() {
    return budget.threads.optionalShare(uid) / budget.parallelJobs.getOrDefault(uid, 1);
  }

  /** Whether other jobs have started since, for which a long-lived worker should end. */
  public boolean hasTooManyWorkers() {
    synchronized (budget) {
      return workers > workersMax() || !budget.threads.fits(uid, 0, Need.OPTIONAL);
    }
  }

  /** Returns the minimum and all allowances to the budget. Can be repeated. */
  @Override
  public void close() {
    synchronized (budget) {
      if (isAdmitted()) {
        charge(-minimumBytes - requiredBytes, -minimumThreads, Need.REQUIRED);
        addOptional(-optionalBytes, -optionalThreads);
        addPlan(-planBytes);
      }
      state = State.CLOSED;
    }
    budget.released();
  }
}
