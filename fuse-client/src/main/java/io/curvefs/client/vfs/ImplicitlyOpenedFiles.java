package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens files implicitly for a kernel that sends no open and close requests. A file is opened by
 * its first read. It is closed when it has been read to its end, when {@link #FILES_MAX} other
 * files have been read since, or after a minute without reads. Thread-safe.
 */
final class ImplicitlyOpenedFiles {
  private static final Logger log = LoggerFactory.getLogger(ImplicitlyOpenedFiles.class);

  /** Maximum number of partly read files that stay open. */
  static final int FILES_MAX = 4096;

  /**
   * Idle timeout. Other mounts may have removed a file, and its space is freed only after the last
   * close.
   */
  private static final long IDLE_SECONDS = 60;

  private final Opener opener;
  private final OpenFiles files;

  /** In least-recently-used order. */
  @GuardedBy("this")
  private final Map<InodeId, ImplicitHandle> open = new LinkedHashMap<>(64, 0.75f, true);

  @GuardedBy("this")
  private boolean idleScanScheduled;

  @FunctionalInterface
  interface Opener {
    /**
     * Opens a file for reading, with current or recently cached metadata, and returns the handle.
     */
    long open(InodeId inode) throws ErrorCodeException;
  }

  /** A handle and the number of reads in flight on it. */
  static final class ImplicitHandle {
    private final InodeId inode;
    private final long handle;
    private int readers;
    private boolean finished;
    private long usedAt = System.nanoTime();

    private ImplicitHandle(InodeId inode, long handle) {
      this.inode = inode;
      this.handle = handle;
    }

    long handle() {
      return handle;
    }
  }

  ImplicitlyOpenedFiles(OpenFiles files, Opener opener) {
    this.files = files;
    this.opener = opener;
  }

  /** Starts a read. The caller must call {@link #end} afterwards. */
  ImplicitHandle begin(InodeId inode) throws IOException {
    ImplicitHandle known = join(inode);
    if (known != null) {
      return known;
    }
    long handle = opener.open(inode);
    List<ImplicitHandle> closed = new ArrayList<>();
    ImplicitHandle use;
    synchronized (this) {
      use = join(inode);
      if (use == null) {
        use = new ImplicitHandle(inode, handle);
        use.readers = 1;
        if (!idleScanScheduled) {
          idleScanScheduled = true;
          closeIdleLater();
        }
        open.put(inode, use);
        evictExcess(closed);
      } else {
        closed.add(new ImplicitHandle(inode, handle)); // another thread was faster
      }
    }
    close(closed);
    return use;
  }

  private synchronized @Nullable ImplicitHandle join(InodeId inode) {
    ImplicitHandle use = open.get(inode);
    if (use != null) {
      use.readers++;
    }
    return use;
  }

  @GuardedBy("this")
  private void evictExcess(List<ImplicitHandle> into) {
    Iterator<ImplicitHandle> oldestFirst = open.values().iterator();
    while (open.size() > FILES_MAX && oldestFirst.hasNext()) {
      ImplicitHandle use = oldestFirst.next();
      if (use.readers == 0) {
        oldestFirst.remove();
        into.add(use);
      }
    }
  }

  /**
   * Finishes a read.
   *
   * @param reachedEnd whether the read reached the end of the file or failed; the next read then
   *     reopens the file
   */
  void end(ImplicitHandle use, boolean reachedEnd) throws IOException {
    synchronized (this) {
      use.readers--;
      use.usedAt = System.nanoTime();
      use.finished |= reachedEnd;
      if (use.readers > 0 || !use.finished || !open.remove(use.inode, use)) {
        return;
      }
    }
    files.release(use.handle);
  }

  private void close(List<ImplicitHandle> uses) throws IOException {
    for (ImplicitHandle use : uses) {
      files.release(use.handle);
    }
  }

  /** Closes all files with no read in flight. */
  void closeIdle() throws IOException {
    close(takeIdleSince(System.nanoTime()));
  }

  /** Removes and returns the files that have not been read since the given time. */
  private synchronized List<ImplicitHandle> takeIdleSince(long nanos) {
    List<ImplicitHandle> idle = new ArrayList<>();
    open.values().removeIf(use -> use.readers == 0 && use.usedAt - nanos <= 0 && idle.add(use));
    return idle;
  }

  private void closeIdleLater() {
    CompletableFuture.delayedExecutor(IDLE_SECONDS, TimeUnit.SECONDS).execute(this::closeLongIdle);
  }

  private void closeLongIdle() {
    try {
      close(takeIdleSince(System.nanoTime() - TimeUnit.SECONDS.toNanos(IDLE_SECONDS)));
    } catch (IOException e) {
      log.warn("cannot close idle files: {}", e.getMessage());
    }
    synchronized (this) {
      idleScanScheduled = !open.isEmpty();
      if (idleScanScheduled) {
        closeIdleLater();
      }
    }
  }
}
