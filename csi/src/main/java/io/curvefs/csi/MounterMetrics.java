package io.curvefs.csi;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.csi.proto.Csi.NodeStageVolumeRequest;
import io.curvefs.runtime.metrics.MetricsEndpoint;
import io.curvefs.runtime.metrics.PrometheusPageDecorator;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the metrics of all mounts of a node, in whichever container they run. The mounters of a
 * node share its network, so only the active one may serve. One thread starts and stops it.
 */
final class MounterMetrics {
  private static final Logger log = LoggerFactory.getLogger(MounterMetrics.class);
  private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(3);
  private static final String UP =
      """
      # HELP curvefs_csi_mount_up Whether the volume's mount reported its metrics.
      # TYPE curvefs_csi_mount_up gauge
      curvefs_csi_mount_up\s""";

  private final CsiHandoverDirectory directory;
  private final @Nullable HostPort address;

  /** By volume. An unfinished query is reused, so a hung mount blocks only one thread. */
  private final Map<String, CompletableFuture<String>> queries = new ConcurrentHashMap<>();

  private @Nullable MetricsEndpoint endpoint;
  private boolean hasWarned;

  /** Without an address, nothing is served. */
  MounterMetrics(CsiHandoverDirectory directory, @Nullable HostPort address) {
    this.directory = directory;
    this.address = address;
  }

  /**
   * Tries to open the endpoint if it is closed. A port that is in use must not stop the mounter.
   */
  void ensureServing() {
    if (address == null || endpoint != null) {
      return;
    }
    try {
      endpoint = MetricsEndpoint.start(address, this::page, "--metrics");
      System.out.println("metrics are at " + endpoint.url());
    } catch (IOException e) {
      if (!hasWarned) {
        log.warn("{}; retrying in the background", e.getMessage());
      }
    }
    hasWarned = endpoint == null;
  }

  void stopServing() {
    if (endpoint != null) {
      endpoint.close();
      endpoint = null;
    }
  }

  private String page() throws IOException {
    long deadline = System.nanoTime() + QUERY_TIMEOUT.toNanos();
    queries.values().removeIf(CompletableFuture::isDone);
    for (NodeStageVolumeRequest request : directory.requests()) {
      Path staging = NodeMounts.stagingPath(request);
      queries.computeIfAbsent(
          request.getVolumeId(),
          volume ->
              AbandonableCallRunner.start(
                  "mount-metrics", () -> MountControlClient.containing(staging).prometheusPage()));
    }
    Map<String, String> pages = new TreeMap<>();
    queries.forEach(
        (volume, query) -> {
          try {
            Duration left = Duration.ofNanos(deadline - System.nanoTime());
            pages.put(volume, UP + "1\n" + AbandonableCallRunner.await(volume, query, left));
          } catch (IOException e) {
            pages.put(volume, UP + "0\n");
          }
        });
    return PrometheusPageDecorator.merge("volume", pages);
  }
}
