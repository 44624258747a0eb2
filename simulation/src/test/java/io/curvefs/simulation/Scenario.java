package io.curvefs.simulation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.pagecache.SimulatedKernel;
import io.curvefs.simulation.pagecache.Testbed;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * One run: a cluster, a file system and hosts that the seed chooses, and the phases of the test.
 */
public final class Scenario implements Testbed {
  public static final String FILE_SYSTEM = "simulated";

  /** The time in which anything must finish once the faults have stopped. */
  public static final Duration LIVENESS_BOUND = Duration.ofMinutes(10);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  /** Covers the late messages, the sessions and the leases that the faults have left behind. */
  public static final Duration RECOVERY_TIME = Duration.ofSeconds(25);

  /** Longer than the faults and the recovery, and much shorter than the default. */
  private static final Duration ORPHAN_RETENTION = Duration.ofMinutes(2);

  /** The multiples of this seed have a host at a remote site. */
  private static final int DISTANT_SEED_STEP = 4;

  private enum Phase {
    SET_UP,
    FAULTS,
    RECOVERY,
    HEALTHY,
    CLEAN_UP
  }

  private final Simulation simulation;
  private final SimulatedProcess driver;
  private final SimulatedCluster cluster;
  private final AdminClient admin;
  private final List<SimulatedHost> hosts = new ArrayList<>();
  private final List<Workload> workloads = new ArrayList<>();
  private final Map<MetaClient, DataMount> dataMounts = new HashMap<>();
  private final Map<MetaClient, SimulatedKernel> kernels = new HashMap<>();
  private final List<SimulatedSharedCache> sharedCaches = new ArrayList<>();
  private final Journals journals;
  private SimulatedMount observer;
  private FileSystem fileSystem = FileSystem.getDefaultInstance();
  private Phase phase = Phase.SET_UP;

  Scenario(Simulation simulation) throws IOException {
    this.simulation = simulation;
    driver = simulation.driver();
    Duration shortLease = Duration.ofSeconds(5);
    LeasePeriods periods =
        simulation.chance(0.5)
            ? LeasePeriods.DEFAULT
            : new LeasePeriods(shortLease, shortLease, Duration.ofMillis(100));
    SimulatedCluster.Config config =
        new SimulatedCluster.Config(
            1,
            simulation.chance(0.3) ? 1 : 3,
            simulation.random().nextInt(2, 4),
            periods.withOrphanRetention(ORPHAN_RETENTION));
    simulation.trace(config::toString);
    cluster =
        new SimulatedCluster(
            simulation, new SimulatedNetwork(simulation), new SimulatedBucket(simulation), config);
    admin = new AdminClient(cluster, driver);
    journals = new Journals(this);
    if (Journals.areUsedBy(simulation.seed()) && simulation.chance(0.85)) {
      sharedCaches.add(new SimulatedSharedCache(simulation, 1, this::hasFaults));
      sharedCaches.add(new SimulatedSharedCache(simulation, 2, this::hasFaults));
    }
  }

  public Simulation simulation() {
    return simulation;
  }

  @Override
  public SimulatedCluster cluster() {
    return cluster;
  }

  public SimulatedBucket bucket() {
    return cluster.bucket();
  }

  /** Returns the driver's client for coordinator requests. */
  public AdminClient admin() {
    return admin;
  }

  @Override
  public SimulatedMount observer() {
    return observer;
  }

  /** Connects a mount like the observer. Its owner must close it. */
  public SimulatedMount mountInDriver() throws ErrorCodeException {
    return SimulatedMount.connect(
        cluster, FILE_SYSTEM, driver, SimulatedMount.options(false, Duration.ofSeconds(60)));
  }

  /** Returns the data path of a mount, which all workloads share. */
  public DataMount dataMount(SimulatedMount mount) {
    return dataMounts.computeIfAbsent(
        mount.meta(), meta -> new DataMount(mount, kernel(mount), sharedCache(mount)));
  }

  /** Chooses the shared cache of a new mount. A few mounts have none, or another than the rest. */
  private @Nullable SharedCacheAccess sharedCache(SimulatedMount mount) {
    return sharedCaches.isEmpty() || simulation.chance(0.05)
        ? null
        : sharedCaches.get(simulation.chance(0.05) ? 1 : 0).open(mount.process());
  }

  /** Returns the page cache of a mount. A host may have another release of Linux after a crash. */
  @Override
  public SimulatedKernel kernel(SimulatedMount mount) {
    return kernels.computeIfAbsent(
        mount.meta(),
        meta -> new SimulatedKernel(mount.process(), simulation.chance(0.5), () -> vfs(mount)));
  }

  /** Gives a new mount a data path with write-back. */
  void openJournal(SimulatedMount mount, JournalDisk disk) throws IOException {
    dataMounts.put(
        mount.meta(), DataMount.withJournal(mount, kernel(mount), sharedCache(mount), disk));
  }

  /** Mounts in a process that runs no actors, with write-back if it has a disk. */
  @CanIgnoreReturnValue
  public SimulatedMount mountWithoutActors(SimulatedProcess process, @Nullable JournalDisk disk)
      throws IOException {
    SimulatedMount mount =
        SimulatedMount.connect(
            cluster, FILE_SYSTEM, process, SimulatedMount.options(true, Duration.ofSeconds(15)));
    if (disk != null) {
      openJournal(mount, disk);
    }
    return mount;
  }

  @Override
  public Vfs vfs(SimulatedMount mount) {
    return dataMount(mount).vfs();
  }

  @Override
  public List<SimulatedMount> mounts() {
    return hosts.stream().map(SimulatedHost::mount).flatMap(Optional::stream).toList();
  }

  @Override
  public void allowWriteBack() {
    if (Journals.areUsedBy(simulation.seed())) {
      journals.enable();
    }
  }

  @Override
  public boolean mergesBytes(SimulatedMount mount) {
    return mount.options().leases();
  }

  @Override
  public int lateWrites(SimulatedMount mount) {
    return 0;
  }

  @Override
  public int lateArrivals(SimulatedMount mount) {
    return 0;
  }

  @Override
  public boolean writesInPlace() {
    return false;
  }

  public Journals journals() {
    return journals;
  }

  public List<SimulatedHost> hosts() {
    return Collections.unmodifiableList(hosts);
  }

  /** Returns the file system as it was created. */
  public FileSystem fileSystem() {
    return fileSystem;
  }

  /** Whether faults are being injected. */
  @Override
  public boolean hasFaults() {
    return phase == Phase.FAULTS;
  }

  @Override
  public boolean isHealthy() {
    return phase == Phase.HEALTHY || phase == Phase.CLEAN_UP;
  }

  @Override
  public InodeId createDirectory(ByteString name) throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(InodeId.ROOT.value())
            .setName(name)
            .setType(FileType.DIRECTORY)
            .setMode(0777);
    return observer.namespace().mutator().create(create).id();
  }

  public void await(String expectation, Callable<Boolean> condition) throws Exception {
    await(simulation, expectation, condition);
  }

  /** Polls a condition. It is a violation if it stays false for {@link #LIVENESS_BOUND}. */
  public static void await(Simulation simulation, String expectation, Callable<Boolean> condition)
      throws Exception {
    long deadline = simulation.nanos() + LIVENESS_BOUND.toNanos();
    while (!condition.call()) {
      if (simulation.nanos() > deadline) {
        throw new AssertionError(
            "expected within %s: %s\n%s"
                .formatted(LIVENESS_BOUND, expectation, simulation.describeBlockedTasks()));
      }
      simulation.currentProcess().pause(POLL_INTERVAL);
    }
  }

  /** Runs all phases, in the driver. */
  void run(Function<Scenario, List<Workload>> chooseWorkloads) throws Exception {
    createFileSystem();
    workloads.addAll(chooseWorkloads.apply(this));
    for (Workload workload : workloads) {
      workload.setUp();
    }
    driver.spawn(this::checkInvariants);
    runFaults();

    enter(Phase.RECOVERY);
    if (!workloads.stream().allMatch(Workload::toleratesLostData) || simulation.chance(0.2)) {
      journals.returnLostDisks();
    }
    for (Workload workload : workloads) {
      workload.awaitOwnFaults();
    }
    driver.pause(RECOVERY_TIME);
    await("all servers are ready", cluster::isReady);
    enter(Phase.HEALTHY);
    Splits splits = new Splits(cluster, admin);
    splits.splitWithChance(0.5); // no operation may fail now
    await("all actors finish", () -> hosts.stream().allMatch(SimulatedHost::hasFinished));
    journals.awaitDrained();
    for (Workload workload : workloads) {
      workload.check();
    }
    journals.awaitDrained(); // programs in the background may have outlasted the actors
    new RowChecker(this).checkConsistent();
    new ReplicaChecks(this).requireNoAlarm();

    enter(Phase.CLEAN_UP);
    CompletableFuture<Void> lastSplit = driver.spawn(() -> splits.splitWithChance(0.3));
    for (Workload workload : workloads) {
      workload.cleanUp();
    }
    hosts.forEach(SimulatedHost::unmount);
    journals.stop();
    await("all hosts unmount", () -> hosts.stream().noneMatch(host -> host.process().isAlive()));
    for (Workload workload : workloads) {
      workload.checkReclaimed();
    }
    driver.join(lastSplit);
    new RowChecker(this).checkReclaimed();
    deleteFileSystem();
  }

  private void enter(Phase next) {
    phase = next;
    simulation.trace(() -> "PHASE " + next);
  }

  private void createFileSystem() throws Exception {
    cluster.servers().forEach(Machine::start);
    await("the cluster forms", cluster::isReady);
    RandomGenerator random = simulation.random();
    admin.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(FILE_SYSTEM)
                    .setUuid(new UUID(random.nextLong(), random.nextLong()).toString())
                    .setObjectStore(SimulatedBucket.CONFIG)
                    .setTrashSeconds(random.nextBoolean() ? 0 : random.nextInt(5, 40))
                    .setSmallWrites(random.nextBoolean())
                    .setBackupIntervalSeconds(random.nextBoolean() ? 0 : 60)));
    observer = mountInDriver();
    fileSystem = observer.meta().fileSystem();
  }

  private void runFaults() {
    enter(Phase.FAULTS);
    int hostCount = simulation.random().nextInt(2, 4);
    for (int i = 1; i <= hostCount; i++) {
      hosts.add(new SimulatedHost(this, "host" + i, workloads));
    }
    if (simulation.seed() % DISTANT_SEED_STEP == 0) {
      cluster.network().setDistance("host1", Duration.ofMillis(200));
    }
    hosts.forEach(Machine::start);
    driver.spawn(journals::injectFaults);
    driver.spawn(new ReplicaChecks(this)::runDuringFaults);
    new FaultInjector(cluster, hosts, admin)
        .run(simulation.between(Duration.ofSeconds(12), Duration.ofSeconds(60)));
  }

  private void checkInvariants() throws Exception {
    while (phase != Phase.CLEAN_UP) {
      for (Workload workload : workloads) {
        workload.checkInvariants();
      }
      driver.pause(Duration.ofSeconds(1));
    }
  }

  private void deleteFileSystem() throws Exception {
    observer.meta().close();
    await("all PUTs arrive", () -> !bucket().hasPutsInFlight());
    CoordinateRequest.Builder delete =
        CoordinateRequest.newBuilder()
            .setDeleteFs(DeleteFsRequest.newBuilder().setName(FILE_SYSTEM));
    await(
        "the file system can be deleted",
        () -> {
          try {
            admin.coordinate(delete);
            return true;
          } catch (ErrorCodeException e) { // the session of a crashed host may still be live
            return false;
          }
        });
    await("the bucket becomes empty", () -> bucket().keys().isEmpty());
  }
}
