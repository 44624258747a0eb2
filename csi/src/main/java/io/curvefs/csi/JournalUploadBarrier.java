package io.curvefs.csi;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountControlClient.BacklogStatus;
import io.curvefs.client.control.MountTable.MountEntry;
import io.curvefs.client.text.ByteSize;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Delays unpublishing until the pod's writes have left the write-back journal. A drain waits for
 * unpublishing, but not for unstaging.
 *
 * <p>The pod's containers have exited before the first call, so only data older than that call
 * counts. Pods that keep writing to the volume therefore cannot delay it indefinitely. Thread-safe.
 */
final class JournalUploadBarrier {
  private static final Logger log = LoggerFactory.getLogger(JournalUploadBarrier.class);

  /** How long one call waits. The kubelet retries with a backoff. */
  private static final Duration WAIT_MAX = Duration.ofSeconds(2);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

  /** By target path. Losing an entry only prolongs the wait. */
  private final Map<Path, Long> firstCallNanos = new ConcurrentHashMap<>();

  /**
   * Returns once the pod's writes are in the store.
   *
   * @throws CsiException ABORTED if they are not there yet
   */
  void await(CsiVolumeHandle handle, MountEntry published) throws IOException {
    long start = System.nanoTime();
    long cutoff = firstCallNanos.computeIfAbsent(published.point(), target -> start);
    BacklogStatus backlog = backlogBefore(cutoff, published);
    if (backlog == null || NodeMounts.isReadOnly(published)) {
      return;
    }
    while (backlog != null) {
      if (System.nanoTime() - start > WAIT_MAX.toNanos()) {
        throw new CsiException(
            Status.Code.ABORTED,
            "%s of %s are only in this node's write-back journal%s: keep the node until they are uploaded"
                .formatted(
                    ByteSize.text(backlog.bytes()),
                    handle,
                    backlog.failure().isEmpty() ? "" : " (" + backlog.failure() + ")"));
      }
      LockSupport.parkNanos(POLL_INTERVAL.toNanos());
      backlog = backlogBefore(cutoff, published);
    }
  }

  void forget(MountEntry unpublished) {
    firstCallNanos.remove(unpublished.point());
  }

  /** Expedites the uploads. Returns null if the journal has nothing older than the cutoff. */
  private static @Nullable BacklogStatus backlogBefore(long cutoffNanos, MountEntry published) {
    try {
      MountControlClient mount = MountControlClient.containing(published.point());
      BacklogStatus backlog = mount.backlog().orElse(null);
      if (backlog == null || backlog.bytes() == 0) {
        return null;
      }
      // Measured before the age, so that a slow query errs toward waiting.
      double seconds = (System.nanoTime() - cutoffNanos) / 1e9;
      return mount.statistics().getOrDefault("curvefs.writeback.oldest.seconds", seconds) < seconds
          ? null
          : backlog;
    } catch (IOException e) {
      // The error may be permanent, as when the volume's directory was removed.
      log.warn("not waiting for a write-back journal: {}", e.getMessage());
      return null;
    }
  }
}
