package io.curvefs.hadoop;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Shares open mounts between calls, but only briefly, because they prevent an unmount. Thread-safe.
 */
final class PinnedMountCache {
  private static final long LIFETIME_MILLIS = 1000;
  private static final ScheduledExecutorService EXPIRY =
      Executors.newSingleThreadScheduledExecutor(
          task -> {
            Thread thread = new Thread(task, "curvefs-mount-expiry");
            thread.setDaemon(true);
            return thread;
          });

  private final String name;
  private final @Nullable String onlyPoint;

  /** Held while mounts are opened, which can block. Taken before {@code this}. */
  private final Object opening = new Object();

  @GuardedBy("this")
  private @Nullable PinnedMounts current;

  PinnedMountCache(String name, @Nullable String onlyPoint) {
    this.name = name;
    this.onlyPoint = onlyPoint;
  }

  /**
   * Reads the mount table again unless a cached mount has both paths. The caller closes the result.
   */
  PinnedMounts acquire(Path path, Path other) throws IOException {
    synchronized (opening) {
      synchronized (this) {
        if (current != null && current.find(path, other).isPresent()) {
          return current.retain();
        }
      }
      PinnedMounts opened = DeferredInterrupt.during(() -> new PinnedMounts(name, onlyPoint));
      synchronized (this) {
        clear();
        current = opened.retain();
      }
      EXPIRY.schedule(() -> expire(opened), LIFETIME_MILLIS, TimeUnit.MILLISECONDS);
      return opened;
    }
  }

  private synchronized @Nullable Void expire(PinnedMounts mounts) throws IOException {
    if (current == mounts) {
      clear();
    }
    return null;
  }

  synchronized void clear() throws IOException {
    PinnedMounts cleared = current;
    current = null;
    if (cleared != null) {
      cleared.close();
    }
  }
}
