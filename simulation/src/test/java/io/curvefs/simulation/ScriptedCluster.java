package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.micrometer.core.instrument.FunctionCounter;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;

/** A simulated cluster with one file system, in which only the test causes faults. */
public final class ScriptedCluster {
  private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
  private static final Duration SIMULATED_MAX = Duration.ofHours(2);

  /** A test, which runs in the simulation's driver. */
  @FunctionalInterface
  public interface Script {
    void run(ScriptedCluster cluster) throws Exception;
  }

  public final Simulation simulation;
  final SimulatedCluster cluster;
  final SimulatedRaft raft;
  final AdminClient admin;

  /** A mount without leases, which the test may call directly. */
  final SimulatedMount observer;

  private ScriptedCluster(
      Simulation simulation,
      int servers,
      int groups,
      LeasePeriods periods,
      CreateFsRequest.Builder storage)
      throws Exception {
    this.simulation = simulation;
    cluster =
        new SimulatedCluster(
            simulation,
            new SimulatedNetwork(simulation),
            new SimulatedBucket(simulation),
            new SimulatedCluster.Config(1, servers, groups, periods));
    raft = cluster.raft();
    admin = new AdminClient(cluster, simulation.driver());
    cluster.servers().forEach(Machine::start);
    until("the cluster forms", cluster::isReady);
    admin.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(storage.setName(Scenario.FILE_SYSTEM).setUuid(new UUID(1, 1).toString())));
    observer = mount(simulation.driver(), false);
  }

  /** Starts a cluster. Must be called in the simulation's driver. */
  public static ScriptedCluster form(
      Simulation simulation, int servers, int groups, LeasePeriods periods) throws Exception {
    return new ScriptedCluster(simulation, servers, groups, periods, inBucket());
  }

  static CreateFsRequest.Builder inBucket() {
    return CreateFsRequest.newBuilder().setObjectStore(SimulatedBucket.CONFIG);
  }

  public static void run(int servers, Script script) {
    run(servers, 2, script);
  }

  /** Runs a test with one server, and a file system on volumes. */
  public static void run(VolumeStorage.Builder volumes, Script script) {
    run(1, 2, CreateFsRequest.newBuilder().setVolumeStorage(volumes), script);
  }

  static void run(int servers, int groups, Script script) {
    run(servers, groups, inBucket(), script);
  }

  static void run(int servers, int groups, CreateFsRequest.Builder storage, Script script) {
    try (Simulation simulation = new Simulation(1)) {
      simulation
          .driver()
          .after(SIMULATED_MAX)
          .execute(() -> simulation.fail("the test hangs\n" + simulation.describeBlockedTasks()));
      simulation.run(
          () ->
              script.run(
                  new ScriptedCluster(simulation, servers, groups, LeasePeriods.DEFAULT, storage)));
    }
  }

  static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  static Create.Builder entry(InodeId parent, String name, FileType type) {
    return Create.newBuilder()
        .setParent(parent.value())
        .setName(name(name))
        .setType(type)
        .setMode(0755);
  }

  static void chmod(SimulatedMount mount, InodeId inode, int mode) throws ErrorCodeException {
    mount
        .namespace()
        .setAttributes(SetAttributes.newBuilder().setInode(inode.value()).setMode(mode));
  }

  /** Mounts the file system. Unless the process is the driver, use it through {@link #start}. */
  public SimulatedMount mount(SimulatedProcess process, boolean hasLeases) throws Exception {
    return mount(process, SimulatedMount.options(hasLeases, Scenario.LIVENESS_BOUND));
  }

  public SimulatedMount mount(SimulatedProcess process, MetaOptions options) throws Exception {
    return await(
        start(
            process,
            () -> SimulatedMount.connect(cluster, Scenario.FILE_SYSTEM, process, options)));
  }

  /** Mounts the file system in the driver, as a worker that continues from a state. */
  public SimulatedMount mount(MetaOptions options, MountState state) throws ErrorCodeException {
    SimulatedProcess driver = simulation.driver();
    return SimulatedMount.connect(
        cluster, Scenario.FILE_SYSTEM, driver, options, cluster.network().of(driver), state);
  }

  /** Returns how often changes have waited for names in the kernel of another mount. */
  public double nameWaits() {
    return cluster.servers().stream()
        .flatMap(
            server -> server.metrics().find("curvefs.group.name.waits").functionCounters().stream())
        .mapToDouble(FunctionCounter::count)
        .sum();
  }

  /** Makes the leader of a group hand all its groups over, as before a shutdown. */
  public void transferLeadership(RaftGroupId group) throws Exception {
    SimulatedProcess leader = raft.leader(group).orElseThrow();
    for (SimulatedServer server : cluster.servers()) {
      if (server.name().equals(leader.name())) {
        await(server.transferLeadership());
      }
    }
    assertThat(raft.leader(group)).isNotEqualTo(Optional.of(leader));
  }

  /** Ends the term of the leader of an inode's group. */
  public void deposeLeaderOf(InodeId inode) throws ErrorCodeException {
    assertThat(raft.depose(observer.meta().groupOf(inode), Uncommitted.LOST)).isTrue();
  }

  /** Shuts all servers down, and starts them again a second later. */
  public void restart() {
    cluster.servers().forEach(server -> server.restartGracefully(Duration.ofSeconds(1)));
  }

  @CanIgnoreReturnValue
  public InodeId create(InodeId parent, String name, FileType type) throws ErrorCodeException {
    return observer.namespace().mutator().create(entry(parent, name, type)).id();
  }

  /** Runs blocking code in a new thread of a process. */
  public <T> CompletableFuture<T> start(SimulatedProcess process, Callable<T> call) {
    CompletableFuture<T> result = new CompletableFuture<>();
    process.spawn(
        () -> {
          try {
            result.complete(call.call());
          } catch (IOException e) {
            result.completeExceptionally(e);
          }
        });
    return result;
  }

  @CanIgnoreReturnValue
  public <T> T await(CompletableFuture<T> result) throws InterruptedException, ExecutionException {
    return simulation.driver().await(result);
  }

  public void pause(Duration duration) {
    simulation.driver().pause(duration);
  }

  /** Polls a condition, which must become true within {@link Scenario#LIVENESS_BOUND}. */
  public void until(String expectation, Callable<Boolean> condition) throws Exception {
    long deadline = simulation.nanos() + Scenario.LIVENESS_BOUND.toNanos();
    while (!condition.call()) {
      assertThat(simulation.nanos()).as(expectation).isLessThan(deadline);
      pause(POLL_INTERVAL);
    }
  }

  /** Runs a fault once, in the leader, after a step of the next matching entry. */
  CompletableFuture<Boolean> after(Step step, Predicate<LogEntry> matches, Runnable fault) {
    CompletableFuture<Boolean> reached = new CompletableFuture<>();
    raft.addHook(
        (current, group, entry, leader) -> {
          if (current == step && !reached.isDone() && matches.test(entry)) {
            reached.complete(true);
            fault.run();
          }
        });
    return reached;
  }

  /** Cuts a process off from all servers, until the network is healed. */
  public void isolate(SimulatedProcess process) {
    for (SimulatedServer server : cluster.servers()) {
      cluster.network().block(process.name(), server.name());
      cluster.network().block(server.name(), process.name());
    }
  }

  public void heal() {
    cluster.network().heal();
  }

  public SimulatedBucket bucket() {
    return cluster.bucket();
  }

  /** Checks the tree, the link counts and the counters of all groups. */
  void checkRows() {
    Invariants.check(
        observer.meta().fileSystem().getId(),
        cluster.dataGroups().stream().map(cluster::rows).toList());
  }
}
