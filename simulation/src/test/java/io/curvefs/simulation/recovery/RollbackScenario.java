package io.curvefs.simulation.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * One run in which a file system returns to earlier states several times while hosts stay mounted.
 * Each time, the cluster is restored from any of its earlier files, or the file system is recovered
 * in place. An inode number must never denote two files.
 */
public final class RollbackScenario {
  private static final int ROLLBACKS = 3;

  private final Simulation simulation;
  private final SimulatedNetwork network;
  private final SimulatedBucket bucket;
  private final InodeIdentities identities = new InodeIdentities();
  private final List<byte[]> files = new ArrayList<>();

  /** No fault ends its process, so it mounts again only if its mount is refused. */
  private final SurvivingHost survivor;

  private final SurvivingHost victim;
  private Installation current;

  public RollbackScenario(Simulation simulation) throws IOException {
    this.simulation = simulation;
    network = new SimulatedNetwork(simulation);
    bucket = new SimulatedBucket(simulation);
    current = new Installation(simulation, network, bucket, 1);
    survivor = new SurvivingHost(current.cluster, "survivor", identities);
    victim = new SurvivingHost(current.cluster, "victim", identities);
  }

  /** Runs in the driver. */
  public void run() throws Exception {
    current.startServers();
    UUID uuid = new UUID(simulation.random().nextLong(), simulation.random().nextLong());
    current.admin.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(Scenario.FILE_SYSTEM)
                    .setUuid(uuid.toString())
                    .setObjectStore(SimulatedBucket.CONFIG)));
    survivor.start();
    victim.start();
    awaitWork();
    int inPlace = simulation.random().nextInt(ROLLBACKS);
    for (int i = 0; i < ROLLBACKS; i++) {
      files.add(current.backUpToFile());
      if (i == inPlace) {
        current.backUpToBucket(true);
      }
      current.injectFaults(victim);
      awaitWork();
      int before = fileSystem();
      SimulatedProcess mount = survivor.process();
      if (i == inPlace) {
        recoverInPlace();
      } else {
        restore(files.get(simulation.random().nextInt(files.size())));
      }
      awaitWork();
      assertThat(mount.isAlive())
          .as("whether the mount continues, with file system %s after %s", fileSystem(), before)
          .isEqualTo(fileSystem() == before);
    }
  }

  private int fileSystem() throws IOException {
    return current.status().getFileSystem().getId();
  }

  private void awaitWork() throws Exception {
    for (SurvivingHost host : List.of(survivor, victim)) {
      int before = host.rounds();
      Scenario.await(simulation, host.name() + " makes progress", () -> host.rounds() > before + 2);
    }
    identities.check(current.cluster, fileSystem());
  }

  private void restore(byte[] file) throws Exception {
    simulation.count("rollback.restore");
    current.stop();
    simulation.driver().pause(RecoveryScenario.DOWNTIME);
    current = current.withEmptyDisks();
    current.restore(file);
    current.startServers();
  }

  /** The hosts are suspended meanwhile, so that the file system has no session. */
  private void recoverInPlace() throws Exception {
    simulation.count("rollback.recover");
    List<SimulatedProcess> mounts = List.of(survivor.process(), victim.process());
    mounts.forEach(SimulatedProcess::suspend);
    current.unmount();
    current.deleteMetadata();
    RecoveryHost admin = new RecoveryHost(current, true);
    admin.start();
    Scenario.await(simulation, "recover succeeds", admin::hasFinished);
    admin.stop();
    identities.check(current.cluster, fileSystem());
    mounts.forEach(SimulatedProcess::resume);
  }
}
