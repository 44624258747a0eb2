package io.curvefs.runtime.simulation;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Runs events in the order of simulated time. Invariant: at most one thread has the turn, and only
 * that thread touches simulated state. It runs tasks inline; a task that blocks keeps its thread
 * and passes the turn on.
 */
final class EventLoop {
  static final long FOREVER = Long.MAX_VALUE;

  private static final int JITTER_NANOS_MAX = 100_000;
  private static final int STALL_NANOS_MAX = 10_000_000;
  private static final int EVENTS_PER_STALL = 100;
  private static final int UNWIND_ATTEMPTS_MAX = 10_000;

  private final PriorityQueue<Event> events = new PriorityQueue<>();
  private final Set<Task> blocked = new LinkedHashSet<>();
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
  private final Thread owner = Thread.currentThread();
  private final SplittableRandom random;
  final Trace trace;

  /** Released when the turn returns to the thread that created the simulation. */
  final Semaphore stopped = new Semaphore(0);

  private volatile Thread holder = owner;
  private final AtomicLong eventCount = new AtomicLong();
  private long now;
  private long nextSequence;
  private boolean isStopping;
  private boolean isClosed;
  private int unwindAttempts;

  /** Ends the tasks that are still blocked when the simulation is closed. */
  private static final class Unwind extends Error {
    Unwind() {
      super("the simulation has ended", null, false, false);
    }
  }

  EventLoop(SplittableRandom random, Trace trace) {
    this.random = random;
    this.trace = trace;
  }

  long now() {
    return now;
  }

  long eventCount() {
    return eventCount.get();
  }

  Thread holder() {
    return holder;
  }

  @Nullable Throwable failure() {
    return failure.get();
  }

  /** Records the first failure and stops before the next event. Thread-safe. */
  void fail(Throwable cause) {
    if (!isClosed) {
      failure.compareAndSet(null, cause);
    }
  }

  @SuppressWarnings("ReferenceEquality") // threads have identity
  void checkTurn() {
    if (Thread.currentThread() != holder) {
      IllegalStateException misuse =
          new IllegalStateException(
              "thread '%s' is outside the simulation: take threads from the Scheduler"
                  .formatted(Thread.currentThread().getName()));
      fail(misuse);
      throw misuse;
    }
  }

  @Nullable Task currentTaskOrNull() {
    return Thread.currentThread() instanceof Carrier carrier ? carrier.task : null;
  }

  Task currentTask() {
    checkTurn();
    Task task = currentTaskOrNull();
    if (task == null) {
      throw new IllegalStateException("only code inside Simulation.run can wait");
    }
    return task;
  }

  /** Returns the time that a runnable thread waits for a core, which decides races. */
  long jitter() {
    boolean stalls = random.nextInt(EVENTS_PER_STALL) == 0;
    return 1L + random.nextInt(stalls ? STALL_NANOS_MAX : JITTER_NANOS_MAX);
  }

  Event startAfter(SimulatedProcess process, long nanos, boolean isOrdered, Runnable action) {
    Event event = new Event(process, isOrdered);
    event.action = action;
    enqueue(event, nanos);
    return event;
  }

  Event resumeAfter(Task task, long nanos) {
    Event event = new Event(task.process, false);
    event.resumed = task;
    enqueue(event, nanos);
    return event;
  }

  void enqueue(Event event, long nanos) {
    checkTurn();
    event.time = now + nanos;
    event.sequence = nextSequence++;
    events.add(event);
  }

  /** Passes the turn from the owner to a carrier, until {@link #stop} or a failure. */
  void start() {
    checkTurn();
    isStopping = false;
    passTurn(Carrier.acquire(this, null));
  }

  void stop() {
    isStopping = true;
  }

  /** Runs events until the turn goes to another thread. */
  void runOn(Carrier carrier, @Nullable Event first) {
    Event event = first != null ? first : next();
    while (event != null && event.action != null) {
      runTask(carrier, event.process, event.action);
      event = next();
    }
    carrier.release();
    if (event == null) {
      returnTurnToOwner();
    } else {
      passTurn(event.resumed.carrier);
    }
  }

  private void runTask(Carrier carrier, SimulatedProcess process, Runnable action) {
    carrier.task = new Task(this, process, carrier);
    try {
      action.run();
    } catch (RuntimeException | Error e) {
      fail(e);
    }
    carrier.task = null;
    Thread.interrupted(); // the next task must not inherit the flag
  }

  /** Advances time to the next event that can run; null if the loop must stop. */
  private @Nullable Event next() {
    while (!isStopping && failure.get() == null) {
      Event event = events.poll();
      if (event == null) {
        fail(new AssertionError("deadlock: every task waits for ever\n" + describeBlockedTasks()));
      } else if (!event.isCancelled() && event.process.isAlive()) {
        now = event.time;
        if (!event.process.deferIfPaused(event)) {
          eventCount.incrementAndGet();
          trace.mix(now * 31 + event.process.id());
          return event;
        }
      }
    }
    return null;
  }

  /** Blocks the current task until it is woken or the time has passed. Keeps its interrupt flag. */
  @SuppressWarnings("ReferenceEquality") // tasks have identity
  void block(Task task, long nanos) {
    unwindIfClosed(task);
    task.isInterruptPending = Thread.interrupted();
    task.isBlocked = true;
    blocked.add(task);
    Event timeout = nanos == FOREVER ? null : resumeAfter(task, nanos + jitter());
    Event event = next();
    if (event == null || event.resumed != task) {
      if (event == null) {
        returnTurnToOwner();
      } else {
        passTurn(event.resumed != null ? event.resumed.carrier : Carrier.acquire(this, event));
      }
      task.carrier.awaitTurn();
    }
    blocked.remove(task);
    task.isBlocked = false;
    if (timeout != null) {
      timeout.cancel();
    }
    if (task.wakeUp != null) {
      task.wakeUp.cancel();
      task.wakeUp = null;
    }
    unwindIfClosed(task);
    if (task.isInterruptPending) {
      task.carrier.setInterruptFlag();
    }
  }

  private void unwindIfClosed(Task task) {
    if (!isClosed) {
      return;
    }
    if (++unwindAttempts > UNWIND_ATTEMPTS_MAX) { // the task catches errors in a loop
      returnTurnToOwner();
      task.carrier.awaitTurn();
    }
    throw new Unwind();
  }

  private void passTurn(Carrier next) {
    holder = next;
    next.giveTurn();
  }

  private void returnTurnToOwner() {
    holder = owner;
    stopped.release();
  }

  /** Stops for good, and returns the tasks for {@link #unwind}. */
  List<Task> close() {
    isClosed = true;
    isStopping = true;
    events.clear();
    return new ArrayList<>(blocked);
  }

  /** Passes the turn to a blocked task, whose wait then throws. */
  void unwind(Task task) {
    unwindAttempts = 0;
    passTurn(task.carrier);
  }

  /** Returns the stacks of the blocked tasks of live processes. */
  String describeBlockedTasks() {
    StringBuilder text = new StringBuilder();
    for (Task task : blocked) {
      if (task.process.isAlive()) {
        text.append("a task of ").append(task.process.name()).append(" waits\n");
        for (StackTraceElement frame : task.carrier.getStackTrace()) {
          String type = frame.getClassName();
          if (type.startsWith("io.curvefs") && !type.startsWith(getClass().getPackageName())) {
            text.append("    at ").append(frame).append('\n');
          }
        }
      }
    }
    return text.toString();
  }
}
