package io.curvefs.simulation.pagecache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.vfs.HandleOperations;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * The programs of a workload, and their directory. An actor starts several on different hosts at
 * once, because the steps of actors are too far apart to race in a kernel.
 */
final class Programs {
  private final Testbed testbed;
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

  Programs(Testbed testbed, String home) {
    this.testbed = testbed;
    this.simulation = testbed.cluster().simulation();
    this.home = ByteString.copyFromUtf8(home);
  }

  void setUp() throws IOException {
    directory = testbed.createDirectory(home);
    testbed.allowWriteBack();
  }

  InodeId createFile(SimulatedMount host) throws IOException {
    HandleOperations handles = testbed.vfs(host).handles();
    ByteString name = ByteString.copyFromUtf8("file" + files++);
    long handle = handles.createOpen(DataMount.CALLER, directory, name, 0644).handle();
    InodeId inode = handles.inodeOf(handle);
    handles.release(handle);
    return inode;
  }

  Descriptor open(SimulatedMount host, InodeId file, Flags flags) throws IOException {
    SimulatedKernel kernel = testbed.kernel(host);
    kernel.addMemoryPressure();
    long deadline = simulation.nanos() + Scenario.LIVENESS_BOUND.toNanos();
    while (true) {
      try {
        return kernel.open(file, flags, simulation.chance(0.5));
      } catch (ErrorCodeException e) {
        if (!mayAwaitSlowUploads(e) || simulation.nanos() > deadline) {
          throw e;
        }
      }
    }
  }

  /** A mapped writer's merge over a slow or distant link can outlast a host's short timeout. */
  private boolean mayAwaitSlowUploads(ErrorCodeException failure) {
    return !testbed.writesInPlace()
        && String.valueOf(failure.getMessage()).contains("still flushing its mapping");
  }

  boolean areRunningOn(SimulatedMount host) {
    return running.contains(host.process());
  }

  void run(SimulatedMount host, Program program) throws IOException {
    boolean mustSucceed = testbed.isHealthy();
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
    for (SimulatedMount host : testbed.mounts()) {
      if (simulation.chance(share)) {
        start(host, program);
      }
    }
  }

  void start(SimulatedMount host, Program program) {
    running.add(host.process());
    host.process()
        .spawn(
            () -> {
              run(host, program);
              running.remove(host.process());
            });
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
    Scenario.await(
        simulation,
        "all programs end",
        () -> running.stream().noneMatch(SimulatedProcess::isAlive));
  }

  void cleanUp() throws IOException {
    NamespaceClient namespace = testbed.observer().namespace();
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
