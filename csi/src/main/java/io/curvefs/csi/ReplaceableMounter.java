package io.curvefs.csi;

import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.grpc.ServerServiceDefinition;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a mounter whose pod can be replaced under running mounts. While it is the node's active
 * mounter, it serves the socket and moves all mounts into its container. A predecessor stays on
 * standby until its pod is deleted, so it takes the mounts back if a rollout is undone.
 *
 * <p>A terminating mounter waits for a successor as long as it has mounts. It keeps serving the
 * socket until one starts, but takes over nothing.
 */
final class ReplaceableMounter {
  private static final Logger log = LoggerFactory.getLogger(ReplaceableMounter.class);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

  /** Each attempt starts a JVM. */
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(30);

  /** The least time that a terminating mounter gives a successor that is already running. */
  private static final Duration HANDOVER_TIMEOUT = Duration.ofSeconds(90);

  private final CsiHandoverDirectory directory;
  private final LocalCsiVolumeStager stager;
  private final @Nullable Path readyFile;
  private final Duration handoverWait;
  private final MounterMetrics metrics;
  private final CompletableFuture<Boolean> stopped = new CompletableFuture<>();

  /** The time of the last failed takeover by staging path. */
  private final Map<String, Long> failedAtNanos = new HashMap<>();

  private volatile boolean isStopRequested;
  private long terminatingSinceNanos;

  /**
   * @param readyFile created once all mounts run in this container. It is never removed, because
   *     Kubernetes deletes an old pod that is not ready without waiting for the new one.
   * @param handoverWait how long the mounts wait for a successor after {@link #stop}
   */
  ReplaceableMounter(
      CsiHandoverDirectory directory,
      LocalCsiVolumeStager stager,
      @Nullable Path readyFile,
      Duration handoverWait,
      MounterMetrics metrics) {
    this.directory = directory;
    this.stager = stager;
    this.readyFile = readyFile;
    this.handoverWait = handoverWait;
    this.metrics = metrics;
  }

  /** Returns after {@link #stop}. */
  void run(Path socket, List<ServerServiceDefinition> services)
      throws IOException, InterruptedException {
    try (MounterElection election = new MounterElection(directory.electionFile())) {
      while (shouldRun(election)) {
        if (election.tryActivate()) {
          CsiServer server = new CsiServer(socket, services);
          try (server) {
            System.out.println("serving CSI at " + socket);
            lead(election);
          } finally {
            metrics.stopServing(); // the next active mounter needs the port
          }
          election.stepDown();
        }
        pause();
      }
      abandonMounts(election);
    } finally {
      stopped.complete(true);
    }
  }

  /** Waits until this container has no mounts, or the time for a handover is over. */
  void stop() {
    isStopRequested = true;
    stopped.join();
  }

  private static void pause() throws InterruptedException {
    TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL.toMillis());
  }

  private boolean shouldRun(MounterElection election) throws IOException {
    if (!isStopRequested) {
      return true;
    }
    if (!election.isTerminating()) {
      election.beginTermination();
      terminatingSinceNanos = System.nanoTime();
      System.out.printf(
          "terminating: any mounts wait up to %d s for a successor%n", handoverWait.toSeconds());
    }
    Duration waited = Duration.ofNanos(System.nanoTime() - terminatingSinceNanos);
    boolean hasTime =
        waited.compareTo(handoverWait) < 0
            || (waited.compareTo(HANDOVER_TIMEOUT) < 0 && election.hasOtherMounter());
    return hasTime && hasMounts();
  }

  private void lead(MounterElection election) throws IOException, InterruptedException {
    failedAtNanos.clear();
    boolean hasAll = false;
    while (shouldRun(election)) {
      if (election.hasSuccessor()) {
        log.info("another mounter takes over; this one is on standby");
        return;
      }
      metrics.ensureServing();
      // A predecessor may still complete a call that it had begun, and a new mount reduces the
      // memory of the others.
      if (!election.isTerminating()
          && (stager.pollNewMount() || !hasAll || election.hasStandby())) {
        boolean hadAll = hasAll;
        hasAll = takeOverAll();
        if (hasAll && !hadAll) {
          reportReady();
        }
      }
      pause();
    }
  }

  private void reportReady() throws IOException {
    if (readyFile != null) {
      Files.write(readyFile, new byte[0]);
    }
    System.out.println("ready: all mounts of this node run in this container");
  }

  /** Returns whether all live mounts run in this container, within their memory limits. */
  private boolean takeOverAll() throws IOException {
    boolean hasAll = true;
    for (NodeStageVolumeRequest request : directory.requests()) {
      hasAll &= !isStopRequested && tryTakeOver(request);
    }
    return hasAll;
  }

  private boolean tryTakeOver(NodeStageVolumeRequest request) {
    Long failedAt = failedAtNanos.get(request.getStagingTargetPath());
    if (failedAt != null && System.nanoTime() - failedAt < RETRY_INTERVAL.toNanos()) {
      return false;
    }
    try {
      stager.takeOver(request);
      return true;
    } catch (IOException e) {
      failedAtNanos.put(request.getStagingTargetPath(), System.nanoTime());
      log.warn(
          "{} stays in its previous process; retrying in {} s: {}",
          request.getVolumeId(),
          RETRY_INTERVAL.toSeconds(),
          e.getMessage());
      return false;
    }
  }

  /** Reports the mounts that end with this container, and deletes tokens that nobody needs. */
  private void abandonMounts(MounterElection election) throws IOException {
    for (NodeStageVolumeRequest request : directory.requests()) {
      Path staging = NodeMounts.stagingPath(request);
      if (NodeMounts.runsHere(staging)) {
        log.warn(
            "no mounter has taken over {}; its mount ends with this pod", request.getVolumeId());
        if (!election.hasOtherMounter()) {
          directory.remove(staging);
        }
      }
    }
  }

  private boolean hasMounts() throws IOException {
    for (NodeStageVolumeRequest request : directory.requests()) {
      if (NodeMounts.runsHere(NodeMounts.stagingPath(request))) {
        return true;
      }
    }
    return false;
  }
}
