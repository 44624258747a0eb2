package io.curvefs.simulation.pagecache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Journals;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedHost;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The programs of a workload, and their directory. An actor starts several on different hosts at
 * once, because the steps of actors are too far apart to race in a kernel.
 */
final class Programs {
  private final Scenario scenario;
  private final Simulation simulation;
  private final ByteString home;
  private final List<SimulatedProcess> running = new ArrayList<>();
  private InodeId directory = InodeId.ROOT;
  private int files;

  /** May fail with an I/O error until the cluster has recovered. */
  @FunctionalInterface
  interface Program {
    void run(SimulatedMount host) throws IOException;
  }

  Programs(Scenario scenario, String home) {
    this.scenario = scenario;
    this.simulation = scenario.simulation();
    this.home = ByteString.copyFromUtf8(home);
  }

  void setUp() throws IOException {
    directory = scenario.createDirectory(home);
    if (Journals.areUsedBy(simulation.seed())) {
      scenario.journals().enable();
    }
  }

  InodeId createFile(SimulatedMount host) throws IOException {
    DataMount mount = scenario.dataMount(host);
    return mount.create(directory, ByteString.copyFromUtf8("file" + files++), new byte[0]);
  }

  Descriptor open(SimulatedMount host, InodeId file, Flags flags) throws IOException {
    SimulatedKernel kernel = scenario.kernel(host);
    kernel.addMemoryPressure();
    return kernel.open(file, flags, simulation.chance(0.5));
  }

  /** Returns the hosts that are mounted now. */
  List<SimulatedMount> hosts() {
    return scenario.hosts().stream().map(SimulatedHost::mount).flatMap(Optional::stream).toList();
  }

  void run(SimulatedMount host, Program program) throws IOException {
    boolean mustSucceed = scenario.isHealthy();
    try {
      program.run(host);
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      simulation.trace(() -> "PROGRAM failed: " + e);
    }
  }

  /** Starts a program in the background on some of the hosts. */
  void startOnHosts(double share, Program program) {
    for (SimulatedMount host : hosts()) {
      if (simulation.chance(share)) {
        running.add(host.process());
        host.process()
            .spawn(
                () -> {
                  run(host, program);
                  running.remove(host.process());
                });
      }
    }
  }

  /** Pauses for up to this time; each order of magnitude from 0.1 ms is equally likely. */
  void think(SimulatedMount host, Duration max) {
    host.process().pause(Duration.ofNanos(100_000L * size((int) (max.toNanos() / 100_000))));
  }

  /** Returns a number from 1 to the maximum; each order of magnitude is equally likely. */
  int size(int max) {
    return Math.max(1, (int) StrictMath.pow(max, simulation.random().nextDouble()));
  }

  /** It is a violation if a request waits for ever. */
  void awaitAll() throws Exception {
    scenario.await("all programs end", () -> running.stream().noneMatch(SimulatedProcess::isAlive));
  }

  void cleanUp() throws IOException {
    NamespaceClient namespace = scenario.observer().namespace();
    ByteString after = ByteString.EMPTY;
    while (after != null) {
      var page = namespace.listWithAttributes(directory, after);
      for (var entry : page.entries()) {
        namespace.mutator().unlink(directory, entry.name());
      }
      after = page.resumeAfter();
    }
    namespace.mutator().removeDirectory(InodeId.ROOT, home);
  }
}
