package io.curvefs.client.pagecache;

import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Drops the kernel's pages of files on background threads. Each file has at most one drop running
 * and one queued. Thread-safe.
 *
 * <p>A drop blocks until the file's reads in flight have finished. A drop that a request is waiting
 * for therefore gets its own thread, so that other files cannot delay it. The other drops, of which
 * there may be millions, share a few threads.
 */
final class InvalidationQueue {
  private static final Logger log = LoggerFactory.getLogger(InvalidationQueue.class);

  private static final int SHARED_THREADS = 4;

  private final Consumer<InodeId> dropPages;
  private final ExecutorService sharedThreads;
  private final ExecutorService ownThreads;

  /**
   * The files with a running or queued drop. The map is changed only under this object's monitor.
   */
  private final Map<InodeId, Drops> files = new ConcurrentHashMap<>();

  /**
   * The state of one file's drops. The future belongs to the queued drop, or to the running one if
   * none is queued.
   */
  private record Drops(boolean isRunning, boolean isQueued, CompletableFuture<Boolean> newest) {}

  InvalidationQueue(Scheduler scheduler, Consumer<InodeId> dropPages) {
    this.dropPages = dropPages;
    this.sharedThreads = scheduler.newElasticPool("fuse-invalidate", SHARED_THREADS);
    this.ownThreads = scheduler.newCachedPool("fuse-invalidate-file");
  }

  /** Queues a drop. An urgent drop gets its own thread, and so does not wait for other files. */
  synchronized void add(InodeId inode, boolean isUrgent) {
    ExecutorService threads = isUrgent ? ownThreads : sharedThreads;
    Drops drops = files.get(inode);
    if (drops == null && !threads.isShutdown()) {
      files.put(inode, new Drops(false, true, new CompletableFuture<>()));
      threads.execute(() -> run(inode));
    } else if (drops != null && !drops.isQueued) {
      files.put(inode, new Drops(true, true, new CompletableFuture<>()));
    }
  }

  /**
   * Starts a file's queued drop without waiting for other files. Returns a future that completes
   * when all its current drops have ended, or null if it has none.
   */
  @Nullable CompletableFuture<Boolean> expedite(InodeId inode) {
    if (!files.containsKey(inode)) {
      return null;
    }
    synchronized (this) {
      Drops drops = files.get(inode);
      if (drops != null && !drops.isRunning) {
        ownThreads.execute(() -> run(inode));
      }
      return drops == null ? null : drops.newest.copy();
    }
  }

  /** Runs a drop of a range on a thread of its own, unless the queue is closed. */
  synchronized void runNow(Runnable drop) {
    if (!ownThreads.isShutdown()) {
      ownThreads.execute(drop);
    }
  }

  private void run(InodeId inode) {
    for (var drop = next(inode, false); drop != null; drop = next(inode, true)) {
      try {
        dropPages.accept(inode);
      } catch (RuntimeException e) { // keep running, or later drops would wait forever
        log.error("cannot invalidate the page cache of inode {}", inode, e);
      }
      drop.complete(true);
    }
  }

  /** Claims the queued drop, unless another thread runs this file's drops. */
  private synchronized @Nullable CompletableFuture<Boolean> next(InodeId inode, boolean isRunner) {
    Drops drops = files.get(inode);
    if (drops == null || (drops.isRunning && !isRunner)) {
      return null;
    }
    if (!drops.isQueued) {
      files.remove(inode);
      return null;
    }
    files.put(inode, new Drops(true, false, drops.newest));
    return drops.newest;
  }

  synchronized void close() {
    files.values().forEach(drops -> drops.newest.complete(true));
    files.clear();
    sharedThreads.shutdown();
    ownThreads.shutdown();
  }
}
