package io.curvefs.client.file.writeback;

import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.AwaitUploads;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Learns which of this mount's marked files other mounts are waiting for. One thread long-polls
 * each Raft group that has such a file, so a mount without a backlog sends nothing. Thread-safe.
 */
final class UploadRequestPoller implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(UploadRequestPoller.class);

  /** The pause after a failed poll. */
  private static final Duration PAUSE = Duration.ofSeconds(2);

  /** A file with journaled blocks. */
  interface MarkedFile {
    boolean hasMarkedBlocks();

    /**
     * Handles another mount's wait for one mark. It is called repeatedly for as long as that mount
     * waits. Never blocks.
     */
    void onAwaited(AwaitUploads.File request);
  }

  private final MetaClient meta;
  private final ExecutorService threads;

  /**
   * The watched files of each Raft group. A group has an entry exactly while a thread polls it.
   * Files are added only inside {@code compute} on that entry, so none is added after the thread
   * has decided to exit.
   */
  private final Map<RaftGroupId, Map<InodeId, MarkedFile>> groups = new ConcurrentHashMap<>();

  UploadRequestPoller(MetaClient meta) {
    this.meta = meta;
    this.threads = meta.scheduler().newCachedPool("writeback-requests");
  }

  /** Reports waits for a file for as long as it has marked blocks. */
  void watch(InodeId inode, MarkedFile file) throws ErrorCodeException {
    if (!file.hasMarkedBlocks()) {
      return;
    }
    RaftGroupId group = meta.groupOf(inode);
    Map<InodeId, MarkedFile> added = new ConcurrentHashMap<>();
    Map<InodeId, MarkedFile> current =
        groups.compute(
            group,
            (same, known) -> {
              Map<InodeId, MarkedFile> files = known != null ? known : added;
              files.put(inode, file);
              return files;
            });
    try {
      if (current == added) {
        threads.execute(() -> poll(group, added));
      }
    } catch (RejectedExecutionException e) {
      // already closed
    }
  }

  private void poll(RaftGroupId group, Map<InodeId, MarkedFile> files) {
    long prunedAt = meta.scheduler().nanoTime();
    do {
      try {
        if (!pollOnce(group, files)) {
          return;
        }
      } catch (ErrorCodeException | RuntimeException e) {
        // Keep polling after any error, because no other thread would be started for this group.
        log.debug("cannot poll group {} for awaited uploads: {}", group, e.getMessage());
        meta.scheduler().pause(PAUSE);
      }
      if (meta.scheduler().nanoTime() - prunedAt >= PAUSE.toNanos()) {
        // Prune only occasionally, because there may be millions of files.
        prunedAt = meta.scheduler().nanoTime();
        for (InodeId inode : files.keySet()) {
          files.computeIfPresent(inode, (same, file) -> file.hasMarkedBlocks() ? file : null);
        }
      }
    } while (!threads.isShutdown()
        && groups.computeIfPresent(group, (same, left) -> left.isEmpty() ? null : left) != null);
  }

  /** Returns false if the group has been split, and other threads poll for its files now. */
  private boolean pollOnce(RaftGroupId group, Map<InodeId, MarkedFile> files)
      throws ErrorCodeException {
    List<AwaitUploads.File> requests;
    try {
      requests = meta.pendingWrites().awaitRequests(group);
    } catch (ErrorCodeException e) {
      var unused = meta.routingSource().successorsAfter(e, group); // updates the routing
      groups.remove(group);
      for (Map.Entry<InodeId, MarkedFile> file : files.entrySet()) {
        watch(file.getKey(), file.getValue());
      }
      return false;
    }
    for (AwaitUploads.File request : requests) {
      MarkedFile file = files.get(new InodeId(request.getInode()));
      if (file != null) {
        file.onAwaited(request);
      }
    }
    return true;
  }

  @Override
  public void close() {
    threads.shutdownNow();
  }
}
