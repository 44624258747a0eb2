package io.curvefs.csi;

import io.curvefs.proto.Csi.NodeStageVolumeRequest;
import io.grpc.ServerServiceDefinition;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a mounter whose pod can be replaced under running mounts. While it is the node's active
 * mounter, it serves the socket and moves all mounts into its container. A predecessor stays on
 * standby until its pod is deleted, so it takes the mounts back if a rollout is undone.
 */
final class ReplaceableMounter {
  private static final Logger log = LoggerFactory.getLogger(ReplaceableMounter.class);
  private static final Duration POLL_INTERVAL = Duration.ofMillis(250);

  /** Each attempt starts a JVM. */
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(30);

  /** Leaves part of the pod's grace period to the mounts that must flush and exit after all. */
  private static final Duration HANDOVER_TIMEOUT = Duration.ofSeconds(90);

  private final CsiHandoverDirectory directory;
  private final LocalCsiVolumeStager stager;
  private final @Nullable Path readyFile;
  private final CountDownLatch stopRequested = new CountDownLatch(1);
  private final CompletableFuture<Boolean> stopped = new CompletableFuture<>();

  /** The time of the last failed takeover by staging path. */
  private final Map<String, Long> failedAtNanos = new HashMap<>();

  /**
   * @param readyFile created once all mounts run in this container. It is never removed, because
   *     Kubernetes deletes an old pod that is not ready without waiting for the new one.
   */
  ReplaceableMounter(
      CsiHandoverDirectory directory, LocalCsiVolumeStager stager, @Nullable Path readyFile) {
    this.directory = directory;
    this.stager = stager;
    this.readyFile = readyFile;
  }

  /** Returns after {@link #stop}. */
  void run(Path socket, List<ServerServiceDefinition> services)
      throws IOException, InterruptedException {
    try (MounterElection election = new MounterElection(directory.electionFile())) {
      do {
        if (election.tryActivate()) {
          CsiServer server = new CsiServer(socket, services);
          try (server) {
            System.out.println("serving CSI at " + socket);
            lead(election);
          }
          election.stepDown();
        }
      } while (pause());
      election.withdraw();
      awaitHandover(election);
    } finally {
      stopped.complete(true);
    }
  }

  /** Stops serving, and waits until another mounter, if there is one, has taken the mounts. */
  void stop() {
    stopRequested.countDown();
    stopped.join();
  }

  /** Returns false if the mounter is to stop. */
  private boolean pause() throws InterruptedException {
    return !stopRequested.await(POLL_INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
  }

  private void lead(MounterElection election) throws IOException, InterruptedException {
    failedAtNanos.clear();
    boolean hasAll = false;
    while (!election.hasNewerMounter()) {
      // A predecessor may still complete a call that it had begun.
      if (!hasAll || election.hasStandby()) {
        boolean hadAll = hasAll;
        hasAll = takeOverAll();
        if (hasAll && !hadAll) {
          reportReady();
        }
      }
      if (!pause()) {
        return;
      }
    }
    log.info("a newer mounter has started; this one is on standby");
  }

  private void reportReady() throws IOException {
    if (readyFile != null) {
      Files.write(readyFile, new byte[0]);
    }
    System.out.println("ready: all mounts of this node run in this container");
  }

  /** Returns whether no live mount is left in another container. */
  private boolean takeOverAll() throws IOException {
    boolean hasAll = true;
    for (NodeStageVolumeRequest request : directory.requests()) {
      hasAll &= stopRequested.getCount() > 0 && tryTakeOver(request);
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
          "{} stays in the previous mounter's pod; retrying in {} s: {}",
          request.getVolumeId(),
          RETRY_INTERVAL.toSeconds(),
          e.getMessage());
      return false;
    }
  }

  private void awaitHandover(MounterElection election) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + HANDOVER_TIMEOUT.toNanos();
    while (election.hasOtherMounter() && hasMounts()) {
      if (System.nanoTime() - deadline > 0) {
        log.warn("the other mounter has not taken over all mounts; the rest end with this pod");
        return;
      }
      TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL.toMillis());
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
