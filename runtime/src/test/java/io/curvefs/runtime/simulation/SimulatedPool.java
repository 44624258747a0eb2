package io.curvefs.runtime.simulation;

import io.curvefs.runtime.time.QueueFullException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Delayed;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** A thread pool of a simulated process. Starts its tasks in order, as its threads become free. */
final class SimulatedPool extends AbstractExecutorService implements ScheduledExecutorService {
  private final SimulatedProcess process;
  private final EventLoop loop;
  private final String name;
  private final int threads;
  private final int queueMax;
  private final Deque<Runnable> queue = new ArrayDeque<>();
  private final List<Task> running = new ArrayList<>();
  private final Set<PoolFuture<?>> delayed = new LinkedHashSet<>();
  private final CompletableFuture<Void> terminated = new CompletableFuture<>();

  /** Threads that have been woken and will each take a task from the queue. */
  private int starting;

  private boolean isShutdown;

  SimulatedPool(SimulatedProcess process, EventLoop loop, String name, int threads, int queueMax) {
    this.process = process;
    this.loop = loop;
    this.name = name;
    this.threads = threads;
    this.queueMax = queueMax;
  }

  @Override
  public void execute(Runnable task) {
    checkAccepting();
    if (queue.size() + running.size() >= (long) threads + queueMax) {
      throw new QueueFullException(name);
    }
    queue.add(task);
    wakeThread();
  }

  private void checkAccepting() {
    loop.checkTurn();
    if (isShutdown) {
      throw new RejectedExecutionException("the " + name + " pool is stopping");
    }
  }

  private void wakeThread() {
    if (starting < queue.size() && starting + running.size() < threads) {
      starting++;
      process.startAfter(
          0,
          () -> {
            starting--;
            runNext();
          });
    }
  }

  private void runNext() {
    Runnable next = queue.poll();
    if (next != null) {
      Task task = loop.currentTask();
      running.add(task);
      next.run();
      running.remove(task);
      wakeThread();
    }
    terminateIfIdle();
  }

  private void terminateIfIdle() {
    if (isShutdown && queue.isEmpty() && running.isEmpty() && delayed.isEmpty()) {
      terminated.complete(null);
    }
  }

  @Override
  protected <T> RunnableFuture<T> newTaskFor(Runnable task, T value) {
    return newTaskFor(Executors.callable(task, value));
  }

  @Override
  protected <T> RunnableFuture<T> newTaskFor(Callable<T> task) {
    return new PoolFuture<>(task, 0, false);
  }

  @Override
  public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
    return schedule(Executors.callable(task), delay, unit);
  }

  @Override
  public <V> ScheduledFuture<V> schedule(Callable<V> task, long delay, TimeUnit unit) {
    return start(new PoolFuture<>(task, 0, false), unit.toNanos(delay));
  }

  @Override
  public ScheduledFuture<?> scheduleAtFixedRate(
      Runnable task, long delay, long period, TimeUnit unit) {
    return start(
        new PoolFuture<>(Executors.callable(task), unit.toNanos(period), true),
        unit.toNanos(delay));
  }

  @Override
  public ScheduledFuture<?> scheduleWithFixedDelay(
      Runnable task, long delay, long period, TimeUnit unit) {
    return start(
        new PoolFuture<>(Executors.callable(task), unit.toNanos(period), false),
        unit.toNanos(delay));
  }

  private <V> ScheduledFuture<V> start(PoolFuture<V> future, long nanos) {
    checkAccepting();
    future.runAfter(nanos);
    return future;
  }

  @Override
  public void shutdown() {
    loop.checkTurn();
    isShutdown = true;
    for (PoolFuture<?> future : List.copyOf(delayed)) {
      if (future.periodNanos > 0) {
        future.cancel(false);
      }
    }
    terminateIfIdle();
  }

  @Override
  public List<Runnable> shutdownNow() {
    List<Runnable> dropped = new ArrayList<>(queue);
    dropped.addAll(delayed);
    queue.clear();
    delayed.forEach(future -> future.timer.cancel());
    delayed.clear();
    shutdown();
    running.forEach(Task::interrupt);
    return dropped;
  }

  @Override
  public boolean isShutdown() {
    return isShutdown;
  }

  @Override
  public boolean isTerminated() {
    return terminated.isDone();
  }

  @Override
  public boolean awaitTermination(long timeout, TimeUnit unit) throws InterruptedException {
    process.awaitCompletion(terminated, unit.toNanos(timeout), true);
    if (!isTerminated() && Thread.interrupted()) {
      throw new InterruptedException();
    }
    return isTerminated();
  }

  /** A submitted, delayed or periodic task, whose result can be awaited in simulated time. */
  private final class PoolFuture<V> extends FutureTask<V> implements ScheduledFuture<V> {
    private final long periodNanos;
    private final boolean hasFixedRate;
    private final CompletableFuture<Void> finished = new CompletableFuture<>();
    private @Nullable Event timer;

    PoolFuture(Callable<V> task, long periodNanos, boolean hasFixedRate) {
      super(task);
      this.periodNanos = periodNanos;
      this.hasFixedRate = hasFixedRate;
    }

    private long dueAt;

    void runAfter(long nanos) {
      dueAt = process.nanoTime() + nanos;
      delayed.add(this);
      timer = loop.startAfter(process, process.trueNanos(nanos), true, this::becomeDue);
    }

    private void becomeDue() {
      delayed.remove(this);
      queue.add(this);
      if (starting + running.size() < threads) {
        runNext();
      }
    }

    @Override
    public void run() {
      if (periodNanos == 0) {
        super.run();
      } else if (!isShutdown && runAndReset() && !isShutdown) {
        runAfter(
            hasFixedRate ? dueAt + periodNanos - process.nanoTime() : periodNanos + loop.jitter());
      }
    }

    /** Nobody reads the result of a timer, so a real pool would hide its failure. */
    @Override
    protected void setException(Throwable failure) {
      boolean isRefusedAtShutdown = isShutdown && failure instanceof RejectedExecutionException;
      if (failure instanceof Error || (timer != null && !isRefusedAtShutdown)) {
        loop.fail(failure);
      }
      super.setException(failure);
    }

    @Override
    protected void done() {
      if (delayed.remove(this)) {
        timer.cancel();
        terminateIfIdle();
      }
      finished.complete(null);
    }

    @Override
    public V get() throws InterruptedException, ExecutionException {
      process.awaitCompletion(finished, EventLoop.FOREVER, true);
      return super.get();
    }

    @Override
    public V get(long timeout, TimeUnit unit)
        throws InterruptedException, ExecutionException, TimeoutException {
      process.awaitCompletion(finished, unit.toNanos(timeout), true);
      return super.get(0, unit);
    }

    @Override
    public long getDelay(TimeUnit unit) {
      return unit.convert(dueAt - process.nanoTime(), TimeUnit.NANOSECONDS);
    }

    @Override
    public int compareTo(Delayed other) {
      return Long.compare(getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
    }
  }
}
