package io.curvefs.simulation.volumes;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.pagecache.ProgramWorkload;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** A machine that works on the files. A crash ends only its mount, and its gateway continues. */
final class VolumeHost extends Machine {
  private static final int THREADS = 2;

  final VolumeGateway gateway;
  private final Simulation simulation;
  private final SimulatedCluster cluster;
  private final VolumeFiles files;
  private final VolumeTestbed testbed;
  private final List<ProgramWorkload> shared;
  private final MetaOptions options;
  private int boot;
  private int mountsInThisBoot;
  private boolean hasWork = true;
  private boolean isIdle;
  private boolean isFenced;

  /** Completes with the downtime when the current mount is to end. */
  private CompletableFuture<Duration> unmount = new CompletableFuture<>();

  VolumeHost(
      VolumeTestbed testbed,
      String name,
      byte[] volume,
      VolumeFiles files,
      List<ProgramWorkload> shared) {
    super(testbed.cluster().simulation(), name);
    this.cluster = testbed.cluster();
    this.simulation = cluster.simulation();
    this.testbed = testbed;
    this.shared = shared;
    this.files = files;
    gateway = new VolumeGateway(simulation, name, volume);
    options =
        SimulatedMount.options(
            simulation.chance(0.8), Duration.ofSeconds(simulation.chance(0.5) ? 15 : 60));
  }

  @Override
  public void start() {
    if (!isFenced) {
      super.start();
    }
  }

  @Override
  protected void boot(SimulatedProcess started) throws Exception {
    started.onKill(() -> isIdle = false);
    unmount = new CompletableFuture<>();
    mountsInThisBoot++;
    VolumeMount mount;
    try {
      mount =
          new VolumeMount(
              simulation,
              SimulatedMount.connectAsEitherRelease(
                  cluster, Scenario.FILE_SYSTEM, started, options),
              gateway,
              boot,
              files.cache);
    } catch (IOException e) {
      simulation.trace(() -> "cannot mount: " + e);
      crash(Duration.ofSeconds(1));
      return;
    }
    testbed.add(mount);
    List<Workload.Actor> actors = new ArrayList<>();
    shared.forEach(workload -> actors.addAll(workload.actors(mount.mount)));
    actors.addAll(Collections.nCopies(THREADS, () -> files.step(mount)));
    actors.stream().map(actor -> started.spawn(() -> work(actor))).toList().forEach(started::join);
    isIdle = !unmount.isDone();
    Duration downtime = started.join(unmount);
    testbed.withdraw(mount);
    Scenario.await(
        simulation,
        "the programs end",
        () -> shared.stream().noneMatch(workload -> workload.isUsing(mount.mount)));
    mount.unmount();
    simulation.count("volumes.unmount");
    crash(downtime);
  }

  private void work(Workload.Actor actor) throws Exception {
    while (hasWork && !unmount.isDone()) {
      try {
        actor.step();
      } catch (IOException e) {
        simulation.trace(() -> "FILE operation fails: " + e);
        simulation.count("volumes.failed");
      }
      process().pause(simulation.between(Duration.ofMillis(100), Duration.ofSeconds(4)));
    }
  }

  /** Lets the current operations finish, and starts no more, even in a later mount. */
  void finishWork() {
    hasWork = false;
  }

  boolean isIdle() {
    return isIdle;
  }

  boolean isFenced() {
    return isFenced;
  }

  /** Whether the running mount gets the reply to every command since the host has booted. */
  boolean getsAllReplies() {
    return process().isAlive() && mountsInThisBoot == 1 && gateway.relaysLateReplies();
  }

  /** Unmounts cleanly after the current operations, and mounts again later. */
  void unmountFor(Duration downtime) {
    unmount.complete(downtime);
  }

  void reboot(Duration downtime) {
    simulation.count("volumes.reboot");
    crash(downtime);
    gateway.dropQueue();
    boot++;
    mountsInThisBoot = 0;
  }

  /** Cuts the host off from the volume, and keeps it from mounting until {@link #unfence}. */
  void fence() {
    isFenced = true;
    stop();
    gateway.dropQueue();
  }

  void unfence() {
    isFenced = false;
    start();
  }
}
