package io.curvefs.simulation.namespace;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.Workload;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;

/** What the workloads of this package share: a subtree, and a {@link Kernel} on each host. */
abstract class NamespaceWorkload implements Workload {
  final Scenario scenario;
  final Simulation simulation;

  /** The kernel of {@link Scenario#observer}. */
  final Kernel observer;

  /** The top of the subtree, once {@link #setUp} has begun. */
  InodeId root = InodeId.ROOT;

  private final Entry top;
  private final int threads;
  private final List<Kernel> kernels = new ArrayList<>();
  private final List<Task> tasks = new ArrayList<>();
  private int names;

  private record Task(SimulatedProcess process, CompletableFuture<?> done) {
    boolean hasEnded() {
      return done.isDone() || !process.isAlive();
    }
  }

  /**
   * @param threads the number of actors on each host
   */
  NamespaceWorkload(Scenario scenario, String name, int threads) {
    this.scenario = scenario;
    this.simulation = scenario.simulation();
    this.observer = new Kernel(scenario.observer());
    this.top = new Entry(InodeId.ROOT, name);
    this.threads = threads;
  }

  /** Creates the initial entries below {@link #root}. */
  abstract void populate() throws ErrorCodeException;

  abstract void step(Kernel kernel);

  /** Checks the state after the last operation. */
  abstract void checkFinalState() throws Exception;

  @Override
  public final void setUp() throws ErrorCodeException {
    root = observer.create(top, FileType.DIRECTORY);
    populate();
  }

  @Override
  public final List<Actor> actors(SimulatedMount mount) {
    Kernel kernel = new Kernel(mount);
    kernels.add(kernel);
    mount.process().onKill(() -> kernels.remove(kernel));
    return Collections.nCopies(threads, () -> step(kernel));
  }

  @Override
  public final void check() throws Exception {
    scenario.await("all tasks finish", () -> tasks.stream().allMatch(Task::hasEnded));
    checkFinalState();
  }

  @Override
  public final void cleanUp() throws ErrorCodeException {
    List<Subtree.Node> nodes = new ArrayList<>(Subtree.read(observer, root).nodes());
    Collections.reverse(nodes);
    for (Subtree.Node node : nodes) {
      observer.remove(node.entry(), node.attributes().type());
    }
    observer.remove(top, FileType.DIRECTORY);
  }

  /**
   * Runs an operation. It may time out only if it began before the cluster had recovered.
   *
   * @param refusals the other errors that it may return
   */
  @CanIgnoreReturnValue
  final Outcome attempt(String kind, Object target, Operation operation, ErrorCode... refusals) {
    boolean mustFinish = scenario.isHealthy();
    String description = top.name() + ": " + kind + " " + target;
    simulation.trace(() -> description + " begins");
    Outcome outcome;
    try {
      operation.run();
      outcome = Outcome.ACKNOWLEDGED;
    } catch (ErrorCodeException e) {
      simulation.trace(() -> description + ": " + e.errorCode() + ", " + e.getMessage());
      if (List.of(refusals).contains(e.errorCode())) {
        outcome = Outcome.REFUSED;
      } else if (e.isInDoubt() && !mustFinish) {
        outcome = Outcome.UNKNOWN;
      } else {
        throw new AssertionError(
            description + " failed with " + e.errorCode() + ": " + e.getMessage(), e);
      }
    }
    String result = outcome.name().toLowerCase(Locale.ROOT);
    simulation.trace(() -> description + " is " + result);
    simulation.count(top.name() + "." + (outcome == Outcome.ACKNOWLEDGED ? kind : result));
    return outcome;
  }

  @FunctionalInterface
  interface Operation {
    void run() throws ErrorCodeException;
  }

  /** Returns the kernels of the hosts that are mounted. */
  final List<Kernel> kernels() {
    return List.copyOf(kernels);
  }

  /** Starts a task on a host, which runs concurrently with the caller. */
  final void start(Kernel kernel, Simulation.Action task) {
    tasks.removeIf(Task::hasEnded);
    tasks.add(new Task(kernel.process(), kernel.process().spawn(task)));
  }

  /** Creates directories in {@link #root}, which the servers spread over the groups. */
  final List<InodeId> createDirectories(int count) throws ErrorCodeException {
    List<InodeId> directories = new ArrayList<>();
    while (directories.size() < count) {
      directories.add(observer.create(newEntry(root), FileType.DIRECTORY));
    }
    return directories;
  }

  /** Returns an entry with a name that has never been used. */
  final Entry newEntry(InodeId parent) {
    return new Entry(parent, "n" + names++);
  }

  final int choose(int count) {
    return simulation.random().nextInt(count);
  }

  final <T> T pick(List<T> choices) {
    return choices.get(choose(choices.size()));
  }
}
