package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.RefusedException;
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
 * Files that are read by an asking side that does not tell when it opens and closes them. A file is
 * opened for it by its first read and closed when it was read to its end, or when {@link
 * #FILES_MAX} others have been read since, or nobody has read it for a minute. Thread-safe.
 */
final class UnopenedFiles {
  private static final Logger log = LoggerFactory.getLogger(UnopenedFiles.class);

  /** How many stay open that were read in part. */
  static final int FILES_MAX = 4096;

  /**
   * And for how long: others may have removed them, and their space is free when all are closed.
   */
  private static final long IDLE_SECONDS = 60;

  private final Opener opener;
  private final OpenFiles files;

  /** In the order of their last use. */
  @GuardedBy("this")
  private final Map<InodeId, Use> open = new LinkedHashMap<>(64, 0.75f, true);

  /** Somebody will look for idle files. */
  @GuardedBy("this")
  private boolean closingLater;

  @FunctionalInterface
  interface Opener {
    /** Opens for reading, as it is now or was heard of lately; returns the handle. */
    long open(InodeId inode) throws RefusedException;
  }

  /** A handle, and who reads by it now. */
  static final class Use {
    private final InodeId inode;
    private final long handle;
    private int readers;
    private boolean over;
    private long usedAt = System.nanoTime();

    private Use(InodeId inode, long handle) {
      this.inode = inode;
      this.handle = handle;
    }

    long handle() {
      return handle;
    }
  }

  UnopenedFiles(OpenFiles files, Opener opener) {
    this.files = files;
    this.opener = opener;
  }

  /** Begins a read; {@link #end} follows. */
  Use begin(InodeId inode) throws IOException {
    Use known = join(inode);
    if (known != null) {
      return known;
    }
    long handle = opener.open(inode);
    List<Use> closed = new ArrayList<>();
    Use use;
    synchronized (this) {
      use = join(inode);
      if (use == null) {
        use = new Use(inode, handle);
        use.readers = 1;
        if (!closingLater) {
          closingLater = true;
          closeIdleLater();
        }
        open.put(inode, use);
        takeBeyondMax(closed);
      } else {
        closed.add(new Use(inode, handle)); // another thread was faster
      }
    }
    close(closed);
    return use;
  }

  private synchronized @Nullable Use join(InodeId inode) {
    Use use = open.get(inode);
    if (use != null) {
      use.readers++;
    }
    return use;
  }

  @GuardedBy("this")
  private void takeBeyondMax(List<Use> into) {
    Iterator<Use> oldestFirst = open.values().iterator();
    while (open.size() > FILES_MAX && oldestFirst.hasNext()) {
      Use use = oldestFirst.next();
      if (use.readers == 0) {
        oldestFirst.remove();
        into.add(use);
      }
    }
  }

  /**
   * Ends a read.
   *
   * @param reachedEnd it reached the end of the file, or failed: whoever reads on begins anew
   */
  void end(Use use, boolean reachedEnd) throws IOException {
    synchronized (this) {
      use.readers--;
      use.usedAt = System.nanoTime();
      use.over |= reachedEnd;
      if (use.readers > 0 || !use.over || !open.remove(use.inode, use)) {
        return;
      }
    }
    files.release(use.handle);
  }

  private void close(List<Use> uses) throws IOException {
    for (Use use : uses) {
      files.release(use.handle);
    }
  }

  /** Closes what nobody reads at the moment. */
  void closeIdle() throws IOException {
    close(takeIdleSince(System.nanoTime()));
  }

  /** Takes what nobody has read since then. */
  private synchronized List<Use> takeIdleSince(long nanos) {
    List<Use> idle = new ArrayList<>();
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
      closingLater = !open.isEmpty();
      if (closingLater) {
        closeIdleLater();
      }
    }
  }
}
