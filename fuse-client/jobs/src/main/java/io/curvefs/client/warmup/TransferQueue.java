package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the transfers of a warmup on as many workers as the budget has for it. One thread submits
 * them. Invariant: while a transfer is queued, a worker or the submitting thread runs the queue.
 *
 * <p>Waking or creating a thread costs more than submitting a transfer, so new workers start the
 * next ones.
 */
final class TransferQueue {
  private static final Logger log = LoggerFactory.getLogger(TransferQueue.class);
  private static final int PENDING_PER_THREAD = 4;
  private static final int INCLUDED_BYTES = 256 << 10;
  private static final long POLL_MILLIS = 100;

  /** Small, because the data of a transfer is not on the heap. */
  private static final int WORKER_BYTES = 16 << 10;

  private final JobReservation reservation;
  private final MemoryAllowance memory;
  private final int workersMax;
  private final CancellationToken cancellation;

  @GuardedBy("this")
  private final Deque<Transfer> queued = new ArrayDeque<>();

  @GuardedBy("this")
  private final Set<Thread> threads = new HashSet<>();

  /** The transfers that are queued or running. */
  @GuardedBy("this")
  private int pending;

  @GuardedBy("this")
  private int workers;

  /** Those of the {@link #workers} that have not looked for their first transfer yet. */
  @GuardedBy("this")
  private int starting;

  private record Transfer(Runnable work, int heapBytes) {}

  TransferQueue(JobReservation reservation, int workersMax, CancellationToken cancellation) {
    this.reservation = reservation;
    this.memory = reservation.allowance(INCLUDED_BYTES);
    this.workersMax = workersMax;
    this.cancellation = cancellation;
  }

  /** Waits for room in the queue. If the job gets no worker at all, runs the transfer itself. */
  void submit(Runnable work, int heapBytes) throws InterruptedException {
    synchronized (this) {
      while (pending >= workersMax * PENDING_PER_THREAD || !memory.tryAdd(heapBytes)) {
        awaitProgress();
      }
      pending++;
      queued.add(new Transfer(work, heapBytes));
      if (starting > 0) {
        return;
      }
    }
    startWorker();
  }

  private void startWorker() {
    synchronized (this) {
      if (workers == workersMax || queued.size() <= starting) {
        return;
      }
      workers++;
      starting++;
    }
    if (reservation.tryStartWorker(WORKER_BYTES, this::work)) {
      return;
    }
    synchronized (this) {
      if (workers > 1) { // always if the caller is a worker
        workers--;
        starting--;
        return;
      }
    }
    work();
  }

  @GuardedBy("this")
  private void awaitProgress() throws InterruptedException {
    cancellation.throwIfCancelled();
    TimeUnit.MILLISECONDS.timedWait(this, POLL_MILLIS);
  }

  private void work() {
    Transfer next = take(null);
    if (next != null) {
      startWorker();
      startWorker();
    }
    for (; next != null; next = take(next)) {
      try {
        next.work.run();
      } catch (RuntimeException | Error e) {
        log.error("a transfer of a warmup failed unexpectedly", e);
      }
    }
  }

  /** Returns null if this worker is to end. */
  private synchronized @Nullable Transfer take(@Nullable Transfer ended) {
    if (ended == null) {
      starting--;
    } else {
      pending--;
      memory.remove(ended.heapBytes);
      if (pending <= workersMax * (PENDING_PER_THREAD - 1)) { // so that it wakes for many at once
        notifyAll();
      }
    }
    if (queued.isEmpty() || (ended != null && workers > 1 && reservation.hasTooManyWorkers())) {
      workers--;
      threads.remove(Thread.currentThread());
      return null;
    }
    threads.add(Thread.currentThread());
    return queued.remove();
  }

  /** Waits until all transfers have ended. */
  synchronized void finish() throws InterruptedException {
    while (pending > 0) {
      awaitProgress();
    }
  }

  /** Waits for the transfers, interrupts those that remain, and waits as long again. */
  synchronized void stop(long nanosMax) {
    try {
      awaitEnd(nanosMax);
      interrupt();
      awaitEnd(nanosMax);
    } catch (InterruptedException e) {
      interrupt();
      Thread.currentThread().interrupt();
    }
  }

  @GuardedBy("this")
  private void interrupt() {
    pending -= queued.size();
    queued.clear();
    threads.forEach(Thread::interrupt);
  }

  @GuardedBy("this")
  private void awaitEnd(long nanosMax) throws InterruptedException {
    long deadline = System.nanoTime() + nanosMax;
    for (long left = nanosMax; pending > 0 && left > 0; left = deadline - System.nanoTime()) {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
  }
}
