package io.curvefs.simulation.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.runtime.simulation.SimulatedNetwork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedBucket;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;

/**
 * One run in which a second cluster gets the file system of the first, while a job writes
 * checkpoints. The newest backup in the bucket must be readable throughout, except after an admin
 * has given it up.
 */
public final class RecoveryScenario {
  /** How the second cluster gets the file system. */
  public enum Procedure {
    /** It is restored from an older file, and the admin keeps that state. */
    RESTORE_AND_KEEP,
    /** It is restored from an older file, and the admin then recovers the later state. */
    RESTORE_AND_RECOVER,
    /** It recovers the file system of a stopped cluster, which starts again afterwards. */
    RECOVER,
    /** It recovers the file system of a cluster that is still running. */
    RECOVER_WITH_FORCE
  }

  /** Longer than any clock was ahead, as the manual requires of a restore. */
  static final Duration DOWNTIME = Duration.ofMinutes(4);

  private static final String MANIFEST = "/manifest";

  private final Simulation simulation;
  private final SimulatedBucket bucket;
  private final Installation first;
  private final Installation second;
  private final String uuid;

  /** The names of the checkpoints in each backup that was ever seen. */
  private final Map<String, List<String>> contents = new HashMap<>();

  private boolean protectsNewestBackup = true;
  private boolean isCheckDue;

  /** A cluster that must neither delete nor write a backup. */
  private @Nullable Installation passive;

  public RecoveryScenario(Simulation simulation) throws IOException {
    this.simulation = simulation;
    SimulatedNetwork network = new SimulatedNetwork(simulation);
    bucket = new SimulatedBucket(simulation);
    first = new Installation(simulation, network, bucket, 1);
    second = new Installation(simulation, network, bucket, 2);
    uuid = new UUID(simulation.random().nextLong(), simulation.random().nextLong()).toString();
  }

  /** Runs in the driver. */
  public void run(Procedure procedure) throws Exception {
    simulation.trace(() -> "PROCEDURE " + procedure);
    simulation.count("recovery." + procedure);
    observeBucket();
    createFileSystem();
    first.job.start();
    first.awaitCheckpoint();
    first.maySplit();
    byte[] nightly = first.backUpToFile();
    first.awaitCheckpoint();
    first.backUpToBucket(false);
    first.injectFaults(first.job);
    switch (procedure) {
      case RESTORE_AND_KEEP -> {
        restore(nightly);
        keepRestoredState();
      }
      case RESTORE_AND_RECOVER -> {
        String lastBeforeLoss = restore(nightly);
        second.unmount();
        second.deleteMetadata();
        passive = null;
        assertThat(recover(false)).isEqualTo(lastBeforeLoss);
      }
      case RECOVER -> recoverFromStoppedCluster();
      case RECOVER_WITH_FORCE -> recoverFromRunningCluster();
    }
    continueInSecondCluster();
  }

  private void createFileSystem() throws Exception {
    first.startServers();
    first.admin.coordinate(
        CoordinateRequest.newBuilder()
            .setCreateFs(
                CreateFsRequest.newBuilder()
                    .setName(Scenario.FILE_SYSTEM)
                    .setUuid(uuid)
                    .setObjectStore(SimulatedBucket.CONFIG)
                    .setSmallWrites(simulation.chance(0.5))
                    .setBackupIntervalSeconds(simulation.random().nextInt(10, 60))));
  }

  /** Restores a file after the loss of the first cluster, and returns that one's last backup. */
  private String restore(byte[] nightly) throws Exception {
    String last = loseFirstCluster();
    passive = second;
    second.restore(nightly);
    second.startServers();
    second.job.start();
    second.injectFaults(second.job);
    second.awaitCheckpoint();
    await("the later history is reported", () -> hasLaterHistory(second));
    assertThatThrownBy(() -> second.backUpToBucket(false)).hasMessageContaining("later history");
    assertThatThrownBy(second::delete).hasMessageContaining("later history");
    return last;
  }

  private String loseFirstCluster() {
    first.stop();
    simulation.driver().pause(DOWNTIME);
    return newestBackup().orElseThrow();
  }

  private void keepRestoredState() throws Exception {
    passive = null;
    protectsNewestBackup = false;
    second.backUpToBucket(true);
    protectsNewestBackup = true;
  }

  private void recoverFromStoppedCluster() throws Exception {
    String last = loseFirstCluster();
    second.startServers();
    assertThat(recover(false)).isEqualTo(last);
    passive = first;
    first.job.start();
    first.startServers();
  }

  private void recoverFromRunningCluster() throws Exception {
    second.startServers();
    RecoveryHost careful = new RecoveryHost(second, false);
    careful.start();
    await("recover fails", () -> !careful.lastError().isEmpty());
    careful.stop();
    assertThat(careful.lastError()).contains("is still using the file system");
    protectsNewestBackup = false; // the first cluster may write one that the second does not hold
    recover(true);
    protectsNewestBackup = true;
    passive = first;
  }

  /** Recovers under faults, compares the result with the chosen backup, and returns its name. */
  private String recover(boolean force) throws Exception {
    RecoveryHost host = new RecoveryHost(second, force);
    host.start();
    second.injectFaults(host);
    await("recover succeeds", host::hasFinished);
    host.stop();
    second.backUpToBucket(true); // as recover advises if its own backup has failed
    Checkpoints.of(second.cluster).verify(bucket);
    assertThat(Checkpoints.of(second.cluster).names())
        .as("the recovered checkpoints")
        .isNotEmpty()
        .isEqualTo(contents.get(host.chosenBackup()));
    return host.chosenBackup();
  }

  private void continueInSecondCluster() throws Exception {
    second.job.start();
    second.injectFaults(second.job);
    second.awaitCheckpoint();
    second.unmount();
    second.backUpToBucket(false);
    assertThat(hasLaterHistory(second)).as("a later history after the choice").isFalse();
    Checkpoints.of(second.cluster).verify(bucket);
    checkNewestBackup();
    if (first.equals(passive)) {
      await("the first cluster gives up the file system", () -> !first.isOwner());
      first.stop();
    }
    await("all PUTs arrive", () -> !bucket.hasPutsInFlight());
    protectsNewestBackup = false;
    second.delete();
    await("the bucket becomes empty", () -> bucket.keys().isEmpty());
  }

  private static boolean hasLaterHistory(Installation installation) throws IOException {
    return !installation.status().getBackup().getLaterBackup().isEmpty();
  }

  private void observeBucket() {
    bucket.onDelete(
        (key, caller) -> {
          isCheckDue = true;
          requireActive(caller, "deleted", key, !key.contains("/clusters/"));
        });
    bucket.onPut(
        (key, caller) -> {
          isCheckDue |= key.endsWith(MANIFEST);
          requireActive(caller, "wrote", key, key.startsWith(ObjectKeys.backups(uuid)));
        });
    simulation
        .driver()
        .spawn(
            () -> {
              while (true) {
                simulation.driver().pause(Duration.ofMillis(500));
                if (isCheckDue) {
                  isCheckDue = false;
                  checkNewestBackup();
                }
              }
            });
  }

  private void requireActive(SimulatedProcess caller, String verb, String key, boolean applies) {
    if (applies && passive != null && passive.hasServer(caller)) {
      simulation.fail(caller + " " + verb + " " + key + ", which belongs to a later history");
    }
  }

  private void checkNewestBackup() throws IOException {
    for (String backup : backups()) {
      if (!contents.containsKey(backup)) {
        contents.put(backup, Checkpoints.of(bucket, uuid, backup).names());
      }
    }
    if (protectsNewestBackup && newestBackup().isPresent()) {
      Checkpoints.of(bucket, uuid, newestBackup().get()).verify(bucket);
    }
  }

  private Optional<String> newestBackup() {
    return backups().stream().max(String::compareTo);
  }

  private List<String> backups() {
    String prefix = ObjectKeys.backups(uuid);
    return bucket.keys().stream()
        .filter(key -> key.startsWith(prefix) && key.endsWith(MANIFEST))
        .map(key -> key.substring(prefix.length(), key.length() - MANIFEST.length()))
        .toList();
  }

  private void await(String expectation, Callable<Boolean> condition) throws Exception {
    Scenario.await(simulation, expectation, condition);
  }
}
