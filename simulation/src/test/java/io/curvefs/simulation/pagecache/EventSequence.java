package io.curvefs.simulation.pagecache;

import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.pagecache.OneFileHost.Event;
import io.curvefs.simulation.pagecache.OneFileHost.Start;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * One sequence of events on a {@link OneFileHost}. Each step starts an event or resumes a stalled
 * thread, and then all threads run until they end, wait or stall. The kernel's cache is checked
 * after each step. {@link Choices} decides on the steps and the stalls.
 */
final class EventSequence {
  /** Longer than the simulation delays a thread that can run. */
  private static final Duration TICK = Duration.ofMillis(11);

  private static final Duration TIMEOUT = Duration.ofMillis(1100);
  private static final int FINAL_TIMEOUTS_MAX = 5;

  private final Bounds bounds;
  private final Choices choices;
  private final Simulation simulation;
  private final SimulatedProcess process;
  private final OneFileHost host;
  private final List<Event> unused;
  private final List<Stall> stalled = new ArrayList<>();
  private final List<String> steps = new ArrayList<>();
  private final CompletableFuture<Boolean> ended = new CompletableFuture<>();
  private int eventsLeft;
  private int stallsLeft;
  private int running;
  private int finalTimeouts;
  private long eventsAtLastTick;

  /**
   * The sequences to enumerate.
   *
   * @param events each element is used at most once in a sequence
   * @param length the number of events in a sequence
   * @param stallsMax how often in a sequence a thread stalls, at one of the {@code delays}
   */
  record Bounds(Start start, List<Event> events, int length, int stallsMax, Set<Delay> delays) {}

  private record Stall(String place, CompletableFuture<Boolean> resumed) {}

  private EventSequence(Simulation simulation, Bounds bounds, boolean isOld, Choices choices) {
    this.simulation = simulation;
    this.process = simulation.driver();
    this.bounds = bounds;
    this.choices = choices;
    this.host = new OneFileHost(process, isOld, this::mayStall);
    this.unused = new ArrayList<>(bounds.events);
    this.eventsLeft = bounds.length;
  }

  /** Runs all sequences within the bounds, and returns their number. Fails at a violation. */
  static int runAll(Bounds bounds, boolean isOld) {
    Choices choices = new Choices();
    int count = 0;
    do {
      try (Simulation simulation = new Simulation(1)) {
        EventSequence sequence = new EventSequence(simulation, bounds, isOld, choices);
        try {
          simulation.run(sequence::run);
        } catch (AssertionError e) {
          String kernel = isOld ? "old" : "new";
          throw new AssertionError(
              "%s kernel, from %s: %s: %s"
                  .formatted(
                      kernel,
                      bounds.start,
                      String.join(", ", sequence.steps),
                      e.getCause().getMessage()),
              e.getCause());
        }
      }
      count++;
    } while (choices.advance());
    return count;
  }

  private void run() throws IOException {
    host.prepare(bounds.start);
    host.checkCache();
    stallsLeft = bounds.stallsMax;
    tickAfter(TICK);
    process.join(ended);
    stallsLeft = 0;
    steps.add("finally OPEN and READ");
    host.run(Event.OPEN);
    host.run(Event.READ);
  }

  private void tickAfter(Duration delay) {
    eventsAtLastTick = simulation.eventCount();
    process.after(delay).execute(this::tick);
  }

  /** Takes a step once no other thread can run. An event runs in this thread, to save a switch. */
  private void tick() {
    if (simulation.eventCount() > eventsAtLastTick + 1) {
      tickAfter(TICK);
      return;
    }
    host.checkCache();
    List<Event> events = eventsLeft == 0 ? List.of() : unused.stream().distinct().toList();
    if (events.isEmpty() && stalled.isEmpty()) {
      finish();
      return;
    }
    int choice = choices.choose(stalled.size() + events.size());
    if (choice < stalled.size()) {
      Stall stall = stalled.remove(choice);
      steps.add("resume " + stall.place);
      tickAfter(TICK);
      stall.resumed.complete(true);
    } else {
      start(events.get(choice - stalled.size()));
    }
  }

  private void start(Event event) {
    unused.remove(event);
    eventsLeft--;
    steps.add(event.name());
    tickAfter(event == Event.TIMEOUT ? TIMEOUT : TICK);
    running++;
    try {
      host.run(event);
    } catch (IOException e) {
      simulation.fail(e);
    }
    running--;
  }

  private void finish() {
    if (running == 0) {
      ended.complete(true);
    } else if (finalTimeouts++ < FINAL_TIMEOUTS_MAX) {
      steps.add(Event.TIMEOUT.name());
      tickAfter(TIMEOUT);
    } else {
      simulation.fail("deadlock\n" + simulation.describeBlockedTasks());
    }
  }

  private void mayStall(Delay where, String subject) {
    if (stallsLeft > 0 && bounds.delays.contains(where) && choices.choose(2) == 1) {
      stallsLeft--;
      Stall stall = new Stall(where + " of " + subject, new CompletableFuture<>());
      stalled.add(stall);
      steps.add("stall at " + stall.place);
      process.join(stall.resumed);
    }
  }
}
