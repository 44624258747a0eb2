package io.curvefs.simulation.volumes;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.volume.HeldSpaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.proto.WriteIntent;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.AdminClient;
import io.curvefs.simulation.FaultInjector;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.pagecache.ConcurrentWriteWorkload;
import io.curvefs.simulation.pagecache.PageCacheWorkload;
import io.curvefs.simulation.pagecache.ProgramWorkload;
import io.curvefs.space.BlockRange;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.random.RandomGenerator;

/**
 * One run on a small volume, whose blocks are reused soon. Besides the usual faults, gateways
 * stall, and hosts unmount, reboot or are fenced. The checks are:
 *
 * <ul>
 *   <li>No write or discard changes a file for which it was not meant, even if it arrives after all
 *       free blocks have been filled.
 *   <li>A dead host does not keep the blocks of a file that it never wrote.
 *   <li>Every allocated block has one owner.
 *   <li>All space returns once each host has had its replies, has rebooted or was fenced.
 *   <li>Those of {@link PageCacheWorkload} and {@link ConcurrentWriteWorkload}, which run on other
 *       files.
 * </ul>
 */
public final class VolumeScenario {
  private static final int DIRECTORIES = 3;
  private static final int HEALTHY_STEPS = 2;
  private static final int FILLER_SECTORS = 1024;

  /**
   * The size of a file whose removal makes room after the faults, when dead hosts may hold the
   * rest.
   */
  private static final int BALLAST_SECTORS = 4096;

  private static final Duration SECOND = Duration.ofSeconds(1);

  private final Simulation simulation;
  private final SimulatedProcess driver;
  private final RandomGenerator random;
  private final SimulatedCluster cluster;
  private final AdminClient admin;
  private final int blocks;
  private final byte[] volume;
  private final VolumeFiles files;
  private final List<VolumeHost> hosts = new ArrayList<>();

  /** A mount in the driver, whose gateway never stalls. */
  private VolumeMount observer;

  private VolumeTestbed testbed;
  private List<ProgramWorkload> shared;
  private int fileSystem;
  private boolean hasFaults = true;

  public VolumeScenario(Simulation simulation) throws IOException {
    this.simulation = simulation;
    driver = simulation.driver();
    random = simulation.random();
    Duration shortLease = Duration.ofSeconds(5);
    LeasePeriods periods =
        simulation.chance(0.5)
            ? LeasePeriods.DEFAULT
            : new LeasePeriods(shortLease, shortLease, Duration.ofMillis(100));
    SimulatedCluster.Config config =
        new SimulatedCluster.Config(
            1,
            simulation.chance(0.5) ? 1 : 3,
            random.nextInt(1, 3),
            periods.withOrphanRetention(Duration.ofSeconds(10)));
    simulation.trace(config::toString);
    cluster =
        new SimulatedCluster(
            simulation, new SimulatedNetwork(simulation), new SimulatedBucket(simulation), config);
    admin = new AdminClient(cluster, driver);
    blocks = random.nextInt(1536, 6656);
    volume = ScriptedVolume.newBytes(blocks);
    files = new VolumeFiles(simulation);
  }

  /** Runs in the driver. */
  public void run() throws Exception {
    createFileSystem();
    StampedFile unrelated = files.newFile();
    unrelated.create(observer);
    unrelated.write(observer, 0, 64, Duration.ZERO);
    StampedFile ballast = files.newFile();
    ballast.create(observer);
    ballast.write(observer, 0, BALLAST_SECTORS, Duration.ZERO);
    testbed = new VolumeTestbed(cluster, observer);
    shared = List.of(new PageCacheWorkload(testbed), new ConcurrentWriteWorkload(testbed));
    for (Workload workload : shared) {
      workload.setUp();
    }
    runFaults();
    recoverWithoutOneHost();
    checkDeallocation(ballast);
    checkSharedFiles();

    simulation.trace(() -> "PHASE CHECKS");
    new SplitChecker(cluster).awaitSettled();
    files.checkAll(observer);
    unrelated.check(observer);
    files.removeAll(observer, file -> !file.isExact());
    checkDeallocation(unrelated);
    fillVolume();
    hosts.forEach(host -> host.gateway.deliverQueue());
    files.checkAll(observer);
    Invariants.check(fileSystem, rows());

    simulation.trace(() -> "PHASE CLEAN_UP");
    files.removeAll(observer, file -> true);
    checkAllSpaceReturns();
    Invariants.check(fileSystem, rows());
  }

  private void createFileSystem() throws Exception {
    cluster.servers().forEach(Machine::start);
    Scenario.await(simulation, "the cluster forms", cluster::isReady);
    VolumeStorage.Builder storage =
        ScriptedVolume.storage(newUuid(), blocks).setQuarantineSeconds(random.nextInt(4, 12));
    admin.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(Scenario.FILE_SYSTEM)
                    .setUuid(newUuid())
                    .setTrashSeconds(simulation.chance(0.8) ? 0 : 5)
                    .setVolumeStorage(storage)));
    SimulatedMount mount =
        SimulatedMount.connect(
            cluster,
            Scenario.FILE_SYSTEM,
            driver,
            SimulatedMount.options(false, Duration.ofSeconds(60)));
    fileSystem = mount.meta().fileSystem().getId();
    observer =
        new VolumeMount(
            simulation, mount, new VolumeGateway(simulation, driver.name(), volume), 0, null);
    for (int i = 0; i < DIRECTORIES; i++) {
      files.createDirectory(observer);
    }
  }

  private String newUuid() {
    return new UUID(random.nextLong(), random.nextLong()).toString();
  }

  private void runFaults() {
    simulation.trace(() -> "PHASE FAULTS");
    int hostCount = random.nextInt(2, 4);
    for (int i = 1; i <= hostCount; i++) {
      hosts.add(new VolumeHost(testbed, "host" + i, volume, files, shared));
    }
    hosts.forEach(host -> host.gateway.setStallsDiscards(simulation.chance(0.5)));
    hosts.forEach(Machine::start);
    CompletableFuture<Void> own = driver.spawn(this::injectVolumeFaults);
    new FaultInjector(cluster, hosts, admin)
        .run(simulation.between(Duration.ofSeconds(30), Duration.ofSeconds(90)));
    hasFaults = false;
    driver.join(own);
  }

  private void injectVolumeFaults() {
    while (hasFaults) {
      VolumeHost host = hosts.get(random.nextInt(hosts.size()));
      host.gateway.stallFor(simulation.between(SECOND, Duration.ofSeconds(8)));
      driver.pause(simulation.between(SECOND, Duration.ofSeconds(12)));
      Duration downtime = simulation.between(Duration.ofMillis(200), Duration.ofSeconds(15));
      switch (random.nextInt(12)) {
        case 0 -> host.crash(downtime);
        case 1 -> host.reboot(downtime);
        case 2 -> host.unmountFor(downtime);
        case 3 -> driver.spawn(() -> fence(host));
        default -> {}
      }
    }
  }

  /** Does what the manual asks of an admin, and then lets the host mount again. */
  private void fence(VolumeHost host) throws Exception {
    if (!host.isFenced()) {
      host.fence();
      Scenario.await(simulation, host.name() + " is fenced", () -> declareFenced(host.name()));
      simulation.count("volumes.fence");
      host.unfence();
    }
  }

  /** Returns false if it must be repeated, as when the host's session has not expired yet. */
  private boolean declareFenced(String host) {
    try {
      new HeldSpaceClient(observer.meta).fence(host);
    } catch (ErrorCodeException e) {
      simulation.trace(() -> "cannot fence " + host + ": " + e);
      return false;
    }
    return intents().stream().noneMatch(intent -> intent.getHost().getName().equals(host));
  }

  private List<WriteIntent> intents() {
    List<WriteIntent> intents = new ArrayList<>();
    for (RowView rows : rows()) {
      rows.forEachRow(
          RowKeys.writeIntents(fileSystem), row -> intents.add(row.parse(WriteIntent.parser())));
    }
    return intents;
  }

  /** The first host dies during a stall, and stays down. */
  private void recoverWithoutOneHost() throws Exception {
    simulation.trace(() -> "PHASE RECOVERY");
    List<VolumeHost> survivors = hosts.subList(1, hosts.size());
    survivors.forEach(VolumeHost::finishWork);
    Scenario.await(
        simulation, "fencing ends", () -> hosts.stream().noneMatch(VolumeHost::isFenced));
    VolumeHost victim = hosts.get(0);
    Duration stall = Duration.ofSeconds(3);
    victim.gateway.stallFor(stall);
    driver.pause(stall);
    victim.stop();
    victim.finishWork();
    driver.pause(Scenario.RECOVERY_TIME);
    hosts.forEach(host -> host.gateway.setStallsDiscards(false));
    Scenario.await(simulation, "all servers are ready", cluster::isReady);
    Scenario.await(
        simulation, "all operations end", () -> survivors.stream().allMatch(VolumeHost::isIdle));
  }

  private void checkSharedFiles() throws Exception {
    hosts.forEach(host -> host.gateway.stallFor(Duration.ZERO));
    testbed.markHealthy();
    for (int i = 0; i < HEALTHY_STEPS; i++) {
      for (SimulatedMount mount : testbed.mounts()) {
        shared.stream()
            .flatMap(workload -> workload.actors(mount).stream())
            .forEach(actor -> driver.join(mount.process().spawn(actor::step)));
      }
    }
    for (Workload workload : shared) {
      workload.check();
      workload.cleanUp();
    }
  }

  private void checkDeallocation(StampedFile unrelated) throws Exception {
    List<BlockRange> left = new ArrayList<>(unrelated.blocks(observer));
    assertThat(left).isNotEmpty();
    unrelated.removeIfExists(observer);
    Scenario.await(
        simulation,
        "the blocks of an unrelated file become free while a host is dead",
        () -> {
          rows().forEach(rows -> left.removeIf(new VolumeSpaceRows(rows, fileSystem)::isFree));
          return left.isEmpty();
        });
  }

  private void fillVolume() throws IOException {
    try {
      while (true) {
        files.create(observer, FILLER_SECTORS);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOSPC) {
        throw e;
      }
    }
  }

  private void checkAllSpaceReturns() throws Exception {
    for (VolumeHost host : hosts) {
      if (host.getsAllReplies()) {
        simulation.count("volumes.all-replies");
      } else if (simulation.chance(0.5)) {
        host.reboot(SECOND);
      } else {
        driver.spawn(() -> fence(host));
      }
    }
    Scenario.await(simulation, "all space returns", () -> freeBlocks() == blocks);
    Scenario.await(simulation, "all write intents end", () -> intents().isEmpty());
  }

  private long freeBlocks() {
    return rows().stream()
        .flatMap(rows -> new VolumeSpaceRows(rows, fileSystem).heldBlockGroups().stream())
        .mapToLong(held -> held.group().getBlocks() - held.group().getUsed())
        .sum();
  }

  private List<RowView> rows() {
    return cluster.dataGroups().stream().map(cluster::rows).toList();
  }
}
