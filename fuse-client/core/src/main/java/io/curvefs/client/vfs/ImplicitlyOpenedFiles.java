package io.curvefs.client.vfs;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.concurrent.Stripes;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens files implicitly for a kernel that sends no open and close requests. A file is opened by
 * its first read. It is closed when it has been read to its end, when about {@link #FILES_MAX}
 * other files have been read since, or after a minute without reads. Thread-safe.
 */
final class ImplicitlyOpenedFiles {
  private static final Logger log = LoggerFactory.getLogger(ImplicitlyOpenedFiles.class);

  /** Maximum number of partly read files that stay open. */
  static final int FILES_MAX = 4096;

  /**
   * Idle timeout. Other mounts may have removed a file, and its space is freed only after the last
   * close.
   */
  private static final Duration IDLE_MAX = Duration.ofMinutes(1);

  private final Opener opener;
  private final OpenFiles files;
  private final Scheduler scheduler;

  /** Each stripe is in least-recently-used order, and its lock guards its handles. */
  private final Stripes<Map<InodeId, ImplicitHandle>> stripes =
      new Stripes<>(() -> new LinkedHashMap<>(16, 0.75f, true));

  private final AtomicBoolean idleScanScheduled = new AtomicBoolean();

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
    private long usedAt;

    private ImplicitHandle(InodeId inode, long handle) {
      this.inode = inode;
      this.handle = handle;
    }

    long handle() {
      return handle;
    }
  }

  ImplicitlyOpenedFiles(OpenFiles files, Opener opener, Scheduler scheduler) {
    this.scheduler = scheduler;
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
    Map<InodeId, ImplicitHandle> open = stripes.of(inode);
    synchronized (open) {
      use = join(inode);
      if (use == null) {
        use = new ImplicitHandle(inode, handle);
        use.readers = 1;
        open.put(inode, use);
        closeIdleLater();
        evictExcess(open, closed);
      } else {
        closed.add(new ImplicitHandle(inode, handle)); // another thread was faster
      }
    }
    close(closed);
    return use;
  }

  private @Nullable ImplicitHandle join(InodeId inode) {
    Map<InodeId, ImplicitHandle> open = stripes.of(inode);
    synchronized (open) {
      ImplicitHandle use = open.get(inode);
      if (use != null) {
        use.readers++;
      }
      return use;
    }
  }

  private static void evictExcess(Map<InodeId, ImplicitHandle> open, List<ImplicitHandle> into) {
    Iterator<ImplicitHandle> oldestFirst = open.values().iterator();
    while (open.size() > FILES_MAX / Stripes.COUNT && oldestFirst.hasNext()) {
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
    Map<InodeId, ImplicitHandle> open = stripes.of(use.inode);
    synchronized (open) {
      use.readers--;
      use.usedAt = scheduler.nanoTime();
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
    close(takeIdleSince(scheduler.nanoTime()));
  }

  /** Removes and returns the files that have not been read since the given time. */
  private List<ImplicitHandle> takeIdleSince(long nanos) {
    List<ImplicitHandle> idle = new ArrayList<>();
    for (Map<InodeId, ImplicitHandle> open : stripes) {
      synchronized (open) {
        open.values().removeIf(use -> use.readers == 0 && use.usedAt - nanos <= 0 && idle.add(use));
      }
    }
    return idle;
  }

  private void closeIdleLater() {
    if (!idleScanScheduled.get() && !idleScanScheduled.getAndSet(true)) {
      scheduler.after(IDLE_MAX).execute(this::closeLongIdle);
    }
  }

  private void closeLongIdle() {
    try {
      close(takeIdleSince(scheduler.nanoTime() - IDLE_MAX.toNanos()));
    } catch (IOException e) {
      log.warn("cannot close idle files: {}", e.getMessage());
    }
    idleScanScheduled.set(false);
    for (Map<InodeId, ImplicitHandle> open : stripes) {
      synchronized (open) {
        if (!open.isEmpty()) {
          closeIdleLater();
        }
      }
    }
  }
}
