package io.curvefs.simulation.recovery;

import io.curvefs.admin.fs.ObjectOwnershipClient;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.BackupWriter;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.DeleteFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.AdminClient;
import io.curvefs.simulation.FaultInjector;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedServer;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.Splits;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/** A cluster with a job, and what an admin does to it. Its methods run in the driver. */
final class Installation {

  private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

  final SimulatedCluster cluster;
  final AdminClient admin;
  final CheckpointJob job;

  private final Simulation simulation;
  private final SimulatedProcess driver;
  private final SimulatedCluster.Config config;

  Installation(Simulation simulation, SimulatedNetwork network, SimulatedBucket bucket, int number)
      throws IOException {
    this(
        simulation,
        network,
        bucket,
        new SimulatedCluster.Config(
            number, simulation.chance(0.5) ? 1 : 3, 2, LeasePeriods.DEFAULT));
  }

  Installation(
      Simulation simulation,
      SimulatedNetwork network,
      SimulatedBucket bucket,
      SimulatedCluster.Config config)
      throws IOException {
    this.simulation = simulation;
    this.config = config;
    driver = simulation.driver();
    cluster = new SimulatedCluster(simulation, network, bucket, config);
    admin = new AdminClient(cluster, driver);
    job = new CheckpointJob(cluster, "host" + config.number());
  }

  /** Returns new servers at the addresses of this cluster's founders, which must be stopped. */
  Installation withEmptyDisks() throws IOException {
    return new Installation(simulation, cluster.network(), cluster.bucket(), config);
  }

  void startServers() throws Exception {
    cluster.servers().forEach(Machine::start);
    Scenario.await(simulation, "the cluster is ready", cluster::isReady);
  }

  void stop() {
    job.stop();
    cluster.servers().forEach(Machine::stop);
  }

  boolean hasServer(SimulatedProcess process) {
    return cluster.servers().stream().anyMatch(server -> server.name().equals(process.name()));
  }

  /** Injects faults into the cluster, the bucket and a host, and waits until all are repaired. */
  void injectFaults(Machine host) throws Exception {
    new FaultInjector(cluster, List.of(host), admin)
        .run(simulation.between(Duration.ofSeconds(8), Duration.ofSeconds(30)));
    driver.pause(Scenario.RECOVERY_TIME);
    new SplitChecker(cluster).awaitSettled();
    Scenario.await(simulation, "the cluster is ready", cluster::isReady);
  }

  /** Often splits a group, so that the next backup has children. */
  void maySplit() {
    new Splits(cluster, admin).splitWithChance(0.5);
  }

  void awaitCheckpoint() throws Exception {
    int before = job.replacements();
    Scenario.await(simulation, "the job makes progress", () -> job.replacements() > before + 1);
  }

  FileSystemStatus status() throws IOException {
    return admin
        .coordinate(
            CoordinateRequest.newBuilder()
                .setListFs(ListFsRequest.newBuilder().setName(Scenario.FILE_SYSTEM)))
        .getFileSystems(0);
  }

  /** Takes the steps of {@code curvefs backup}, and returns the file. */
  byte[] backUpToFile() throws IOException {
    ByteArrayOutputStream file = new ByteArrayOutputStream();
    List<FileSystem> fileSystems = List.of(status().getFileSystem());
    try (BackupHolds holds =
            BackupHolds.begin(
                driver, admin::coordinate, ObjectHold.Kind.MANUAL_BACKUP, fileSystems);
        MetadataSnapshot view =
            MetadataSnapshot.take(
                new MetadataSnapshot.Source(admin.transport(), admin.leaders()),
                BackupHold.Purpose.MANUAL)) {
      BackupWriter writer = new BackupWriter(file, view.header());
      view.read(
          (group, rows) -> {
            writer.add(group, rows);
            holds.observe(group, rows);
          });
      writer.end();
      holds.complete();
      holds.markPublished();
    }
    return file.toByteArray();
  }

  /** Runs {@code curvefs restore} for each server. */
  void restore(byte[] file) throws IOException {
    for (SimulatedServer server : cluster.servers()) {
      DataDirectoryRestorer.write(
          new BackupReader(new ByteArrayInputStream(file), "the backup"),
          server.config().dataDirectory(),
          bytes -> {});
    }
  }

  /** Runs {@code curvefs fs backup}. */
  void backUpToBucket(boolean keepThisState) throws IOException {
    BackUpNowRequest.Builder request =
        BackUpNowRequest.newBuilder()
            .setFileSystem(Scenario.FILE_SYSTEM)
            .setKeepThisState(keepThisState);
    BackUpNowReply reply = BackUpNowReply.getDefaultInstance();
    while (!reply.hasCompleted()) {
      driver.pause(POLL_INTERVAL);
      request.setAttempt(reply.getAttempt());
      reply = admin.coordinate(CoordinateRequest.newBuilder().setBackUpNow(request)).getBackup();
    }
  }

  /** Stops the job, and waits for the end of its session. */
  void unmount() throws Exception {
    job.stop();
    Scenario.await(simulation, "all sessions end", () -> status().getSessionsCount() == 0);
  }

  /** Runs {@code curvefs fs delete}. */
  void delete() throws IOException {
    admin.coordinate(
        CoordinateRequest.newBuilder()
            .setDeleteFs(DeleteFsRequest.newBuilder().setName(Scenario.FILE_SYSTEM)));
  }

  /** Runs {@code curvefs fs delete --keep-objects}, and waits until the file system is gone. */
  void deleteMetadata() throws Exception {
    try (var client = admin.forCommands()) {
      ObjectOwnershipClient ownership = new ObjectOwnershipClient(client, Scenario.FILE_SYSTEM);
      FileSystem fileSystem = status().getFileSystem();
      ownership.discard(ownership.release(fileSystem), fileSystem);
    }
  }

  /** Whether the cluster has an active file system that owns its objects. Sends no request. */
  boolean isOwner() {
    return cluster.rows(RaftGroupId.COORDINATOR).scan(RowKeys.fileSystems(), null, 2).stream()
        .map(row -> row.parse(FileSystem.parser()))
        .anyMatch(
            row ->
                row.getState() == FileSystem.State.ACTIVE && UnownedBucketMarker.of(row) == null);
  }
}
