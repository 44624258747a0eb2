package io.curvefs.runtime.simulation;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.SortedMap;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Simulated time and the processes that run in it. The same seed gives the same execution.
 *
 * <p>Only one thread runs at a time, so simulated code and checkers share state without locks. The
 * thread that created the simulation may use it between calls of {@link #run}, but cannot wait.
 */
public final class Simulation implements AutoCloseable {
  /** The true time of day at which every simulation starts. */
  public static final Instant START = Instant.parse("2027-01-01T00:00:00Z");

  private final long seed;
  private final SplittableRandom seeds;
  private final RandomGenerator random;
  private final Trace trace;
  private final EventLoop loop;
  private final SimulatedProcess driver;
  private final SortedMap<String, Long> counters = new TreeMap<>();
  private final Deque<AutoCloseable> resources = new ArrayDeque<>();
  private Watchdog watchdog;
  private int processCount;
  private boolean isStuck;

  /** Code that may wait in a scheduler. An exception that it throws is a violation. */
  @FunctionalInterface
  public interface Action {
    void run() throws Exception;
  }

  public Simulation(long seed) {
    this(seed, null);
  }

  /** Creates a simulation that passes the lines of its trace to a consumer, if there is one. */
  public Simulation(long seed, @Nullable Consumer<String> traceLines) {
    LogCapture.install();
    this.seed = seed;
    seeds = new SplittableRandom(seed);
    random = seeds.split();
    trace = new Trace(traceLines);
    loop = new EventLoop(seeds.split(), trace);
    watchdog = new Watchdog(loop, Duration.ofSeconds(10));
    driver = newProcess("driver");
  }

  public long seed() {
    return seed;
  }

  /** Returns the generator for the choices of tests, workloads and fakes. */
  public RandomGenerator random() {
    return random;
  }

  /** Returns true with the given probability. */
  public boolean chance(double probability) {
    return probability > 0 && random.nextDouble() < probability;
  }

  /** Returns a duration between the bounds; each order of magnitude is equally likely. */
  public Duration between(Duration min, Duration max) {
    double ratio = (double) max.toNanos() / (double) min.toNanos();
    return Duration.ofNanos((long) (min.toNanos() * StrictMath.pow(ratio, random.nextDouble())));
  }

  /** Returns the process that runs {@link #run}. Its clocks are exact, and it has no faults. */
  public SimulatedProcess driver() {
    return driver;
  }

  /** Starts a process with exact clocks. A restarted process is a new one with the same name. */
  public SimulatedProcess newProcess(String name) {
    return newProcess(name, 0);
  }

  /** Starts a process whose monotonic clocks gain the given parts per million. */
  public SimulatedProcess newProcess(String name, int driftPpm) {
    return new SimulatedProcess(this, loop, processCount++, name, driftPpm, seeds.split());
  }

  /** Returns the true time since the start. */
  public long nanos() {
    return loop.now();
  }

  /** Returns the true time of day. */
  public Instant instant() {
    return START.plusNanos(loop.now());
  }

  /** Returns the process whose task is running. */
  public SimulatedProcess currentProcess() {
    return loop.currentTask().process;
  }

  /**
   * Runs the action in the driver, and all other processes until it returns. May be called again.
   *
   * @throws AssertionError at the first violation, which is its cause
   */
  public void run(Action action) {
    driver.spawn(
        () -> {
          action.run();
          loop.stop();
        });
    loop.start();
    AssertionError stuck = watchdog.awaitTurn();
    if (stuck != null) {
      isStuck = true;
      loop.fail(stuck);
    }
    Throwable failure = loop.failure();
    if (failure != null) {
      throw new AssertionError(
          "seed %d failed after %.6f simulated seconds: %s".formatted(seed, nanos() / 1e9, failure),
          failure);
    }
  }

  /** Reports a violation. The current task continues until it waits, and nothing runs after it. */
  public void fail(Throwable violation) {
    trace(() -> "VIOLATION " + violation);
    loop.fail(violation);
  }

  public void fail(String violation) {
    fail(new AssertionError(violation));
  }

  /** Adds a line to the text of the trace. The supplier may not be called, so it has no effects. */
  public void trace(Supplier<String> line) {
    if (trace.hasText()) {
      trace.write(loop, line.get());
    }
  }

  /** Adds a value to the hash of the trace, which already covers the time of every event. */
  public void hash(long value) {
    trace.mix(value);
  }

  public long traceHash() {
    return trace.hash();
  }

  public long eventCount() {
    return loop.eventCount();
  }

  /** Counts an operation, a fault or a rare state, so that tests can assert that it occurred. */
  public void count(String name) {
    counters.merge(name, 1L, Long::sum);
  }

  public SortedMap<String, Long> counters() {
    return Collections.unmodifiableSortedMap(counters);
  }

  /** Returns the stacks of all waiting tasks, for the message of a liveness violation. */
  public String describeBlockedTasks() {
    return loop.describeBlockedTasks();
  }

  /** Closes a real resource after all tasks have ended, in reverse order of registration. */
  public void closeAtEnd(AutoCloseable resource) {
    resources.push(resource);
  }

  void limitRealWaits(Duration max) {
    watchdog = new Watchdog(loop, max);
  }

  /** Unwinds the blocked tasks, one at a time, so that their threads can be reused. */
  @Override
  public void close() {
    for (Task task : loop.close()) {
      if (!isStuck) {
        loop.unwind(task);
        isStuck = watchdog.awaitTurn() != null;
      }
    }
    // A stuck task may still use the resources.
    while (!isStuck && !resources.isEmpty()) {
      try {
        resources.pop().close();
      } catch (Exception e) {
        throw new IllegalStateException("cannot release a resource of the simulation", e);
      }
    }
  }
}
