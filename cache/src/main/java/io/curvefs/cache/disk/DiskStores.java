package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.queue.OwnThread;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directories of the disk tier. A directory whose disk fails or hangs at startup is retried
 * until it opens; until then its share of the blocks goes to the others. Thread-safe.
 */
final class DiskStores implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(DiskStores.class);

  /** Interval at which a thread waiting for directories to open checks the timeout. */
  private static final long LOOK_MILLIS = 50;

  /** Longer than closing a store takes on a responsive disk. */
  private static final Duration CLOSE_MAX = Duration.ofSeconds(20);

  private final Duration retryAfter;
  private final LongSupplier nanoTime;
  private final Opener opener;
  private final Runnable onFailure;

  /** The directories that are not open. */
  @GuardedBy("this")
  private final Map<Path, Missing> missing = new LinkedHashMap<>();

  private volatile Opened opened = new Opened(new Rendezvous(List.of()), List.of(), List.of());

  @GuardedBy("this")
  private boolean started;

  @GuardedBy("this")
  private boolean closed;

  private @Nullable Thread retrying;

  private static final class Missing {
    /** Open attempts, each on its own thread, which a hung disk may block forever. */
    final List<CompletableFuture<Boolean>> attempts = new ArrayList<>();

    /** The latest failure; null if no attempt has failed yet. */
    @Nullable IOException why;
  }

  /** Opens one cache directory. */
  @FunctionalInterface
  interface Opener {
    /**
     * Opens the directory.
     *
     * @throws FileSystemException if its disk fails
     * @throws IOException with a user-facing message, if it must not be used
     */
    DiskStore open(Path directory) throws IOException;
  }

  private record Opened(Rendezvous placement, List<Path> directories, List<DiskStore> stores) {
    Opened with(Path directory, DiskStore store) {
      List<Path> more = Stream.concat(directories.stream(), Stream.of(directory)).toList();
      return new Opened(
          new Rendezvous(more), more, Stream.concat(stores.stream(), Stream.of(store)).toList());
    }
  }

  private DiskStores(
      List<Path> directories,
      Duration retryAfter,
      LongSupplier nanoTime,
      Runnable onFailure,
      Opener opener) {
    this.retryAfter = retryAfter;
    this.nanoTime = nanoTime;
    this.opener = opener;
    this.onFailure = onFailure;
    for (Path directory : directories) {
      missing.put(directory, new Missing());
    }
  }

  /**
   * Opens the directories and starts their background work. Waits at most {@link
   * HangWatch#OPERATION_MAX} for a disk.
   *
   * @param retryAfter retry interval for directories whose disk fails or hangs
   * @param nanoTime clock for timing disk operations
   * @param onFailure called whenever a directory fails to open
   * @throws IOException with a user-facing message, if a directory must not be used
   */
  static DiskStores open(
      List<Path> directories,
      Duration retryAfter,
      LongSupplier nanoTime,
      Runnable onFailure,
      Opener opener)
      throws IOException {
    DiskStores stores = new DiskStores(directories, retryAfter, nanoTime, onFailure, opener);
    boolean complete = stores.openMissing();
    stores.start();
    if (!complete) {
      stores.retrying = OwnThread.daemon("curvefs-cache-retry", stores::retry);
      stores.retrying.start();
    }
    return stores;
  }

  private synchronized void start() throws IOException {
    for (Missing each : missing.values()) {
      IOException why = each.why;
      if (why != null && !isOfDisk(why)) {
        closed = true; // other attempts may still be in flight
        throw why;
      }
    }
    started = true;
    all().forEach(DiskStore::start);
  }

  /** Returns whether the failure is a disk error rather than an unsuitable directory. */
  private static boolean isOfDisk(IOException why) {
    return why instanceof FileSystemException;
  }

  private void retry() {
    try {
      do {
        TimeUnit.NANOSECONDS.sleep(retryAfter.toNanos());
      } while (!openMissing());
    } catch (InterruptedException e) {
      // closed
    }
  }

  /** Tries to open all unopened directories in parallel; returns whether all are now open. */
  boolean openMissing() {
    long begunAt = nanoTime.getAsLong();
    for (Map.Entry<Path, CompletableFuture<Boolean>> attempt : beginAttempts().entrySet()) {
      if (!awaitEnd(attempt.getValue(), begunAt)) {
        String why = "no response for " + HangWatch.OPERATION_MAX.toSeconds() + " s";
        failed(attempt.getKey(), new FileSystemException(attempt.getKey().toString(), null, why));
      }
    }
    return areAllOpen();
  }

  /** Returns the directories that are not open, each with the reason. */
  synchronized Map<Path, String> leftOut() {
    Map<Path, String> leftOut = new LinkedHashMap<>();
    missing.forEach((directory, state) -> leftOut.put(directory, reason(state.why)));
    return leftOut;
  }

  /**
   * Returns a human-readable reason; java.nio often conveys it only through the exception class.
   */
  private static String reason(@Nullable IOException why) {
    if (why instanceof AccessDeniedException) {
      return "permission denied";
    }
    if (why instanceof NoSuchFileException) {
      return "it cannot be created";
    }
    if (why instanceof FileAlreadyExistsException) {
      return "it is not a directory";
    }
    if (why instanceof FileSystemException failure && failure.getReason() != null) {
      return failure.getReason();
    }
    return why == null ? "no response" : why.toString();
  }

  synchronized boolean areAllOpen() {
    return missing.isEmpty();
  }

  private synchronized Map<Path, CompletableFuture<Boolean>> beginAttempts() {
    Map<Path, CompletableFuture<Boolean>> begun = new LinkedHashMap<>();
    missing.forEach(
        (directory, state) -> {
          state.attempts.removeIf(CompletableFuture::isDone);
          if (state.attempts.size() < HangWatch.PROBES_MAX) {
            CompletableFuture<Boolean> attempt =
                OwnThread.begin("curvefs-cache-open", () -> open(directory));
            state.attempts.add(attempt);
            begun.put(directory, attempt);
          }
        });
    return begun;
  }

  /**
   * Opens the directory and returns whether that succeeded. May finish long after the caller has
   * timed out.
   */
  private boolean open(Path directory) {
    try {
      add(directory, opener.open(directory));
      return true;
    } catch (IOException e) {
      failed(directory, e);
    } catch (RuntimeException e) {
      failed(
          directory,
          new IOException("internal error in cache directory " + directory + ": " + e, e));
    }
    return false;
  }

  /** Waits for an attempt to finish; returns false if its disk hangs. */
  private boolean awaitEnd(CompletableFuture<Boolean> attempt, long begunAt) {
    while (!attempt.isDone()
        && nanoTime.getAsLong() - begunAt <= HangWatch.OPERATION_MAX.toNanos()) {
      try {
        attempt.get(LOOK_MILLIS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException | ExecutionException e) {
        // The loop condition checks the timeout. An ExecutionException means that no thread could
        // be started.
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return true; // stop waiting
      }
    }
    return attempt.isDone();
  }

  private synchronized void add(Path directory, DiskStore store) {
    if (closed || missing.remove(directory) == null) { // or another attempt succeeded first
      store.close();
      return;
    }
    opened = opened.with(directory, store);
    if (started) {
      store.start();
      log.info("cache directory {} works now", directory);
    }
  }

  private synchronized void failed(Path directory, IOException why) {
    Missing state = missing.get(directory);
    if (state == null || closed) {
      return;
    }
    onFailure.run();
    boolean isNew = state.why == null || !state.why.toString().equals(why.toString());
    state.why = why;
    if (isNew && (started || isOfDisk(why))) {
      log.warn(
          "cache directory {} is out of service until it works; retrying every {} s: {}",
          directory,
          retryAfter.toSeconds(),
          why.toString());
    }
  }

  /** Returns the open stores. */
  List<DiskStore> all() {
    return opened.stores;
  }

  /** Returns the open stores in the block's {@link Rendezvous} order. */
  List<DiskStore> ranked(BlockId id) {
    Opened now = opened;
    return now.stores.size() < 2
        ? now.stores
        : now.placement.ranked(id).stream().map(now.stores::get).toList();
  }

  /** Waits for the stores' pending work, but not for a hung disk. */
  @Override
  public void close() {
    synchronized (this) {
      closed = true;
    }
    if (retrying != null) {
      retrying.interrupt();
    }
    List<CompletableFuture<Boolean>> ends = all().stream().map(DiskStores::end).toList();
    try {
      OwnThread.await(
          "one of " + opened.directories,
          CompletableFuture.allOf(ends.toArray(CompletableFuture<?>[]::new)),
          CLOSE_MAX);
    } catch (IOException e) {
      log.warn("the disk cache was not closed cleanly: {}", e.getMessage());
    }
  }

  /**
   * Closes a store on a separate thread, because interrupting a thread that is in disk I/O blocks
   * until the disk responds.
   */
  private static CompletableFuture<Boolean> end(DiskStore store) {
    return OwnThread.begin(
        "curvefs-cache-end",
        () -> {
          store.close();
          return true;
        });
  }
}
