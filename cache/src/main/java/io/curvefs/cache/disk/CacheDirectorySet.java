package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.queue.AbandonableCallRunner;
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
 *
 * <p>The size limit is divided equally, because shares by disk size would be wrong for two
 * directories on one disk.
 */
final class CacheDirectorySet implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(CacheDirectorySet.class);

  /** Interval at which a thread waiting for directories to open checks the timeout. */
  private static final long POLL_MILLIS = 50;

  /** Longer than closing a store takes on a responsive disk. */
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(20);

  private final Duration retryAfter;
  private final LongSupplier nanoTime;
  private final DirectoryOpener opener;
  private final Runnable onFailure;

  /** The directories that are not open. */
  @GuardedBy("this")
  private final Map<Path, UnopenedDirectory> missing = new LinkedHashMap<>();

  private volatile OpenCacheDirectories opened =
      new OpenCacheDirectories(new RendezvousHash(List.of()), List.of(), List.of());

  @GuardedBy("this")
  private boolean started;

  @GuardedBy("this")
  private boolean closed;

  private @Nullable Thread retryThread;

  private static final class UnopenedDirectory {
    /** Open attempts, each on its own thread, which a hung disk may block forever. */
    final List<CompletableFuture<Boolean>> attempts = new ArrayList<>();

    /** The latest failure; null if no attempt has failed yet. */
    @Nullable IOException cause;
  }

  /** Opens one cache directory. */
  @FunctionalInterface
  interface DirectoryOpener {
    /**
     * Opens the directory.
     *
     * @throws FileSystemException if its disk fails
     * @throws IOException with a user-facing message, if it must not be used
     */
    DiskCacheDirectory open(Path directory) throws IOException;
  }

  private record OpenCacheDirectories(
      RendezvousHash placement, List<Path> directories, List<DiskCacheDirectory> stores) {
    OpenCacheDirectories with(Path directory, DiskCacheDirectory store) {
      List<Path> more = Stream.concat(directories.stream(), Stream.of(directory)).toList();
      return new OpenCacheDirectories(
          new RendezvousHash(more),
          more,
          Stream.concat(stores.stream(), Stream.of(store)).toList());
    }
  }

  private CacheDirectorySet(
      List<Path> directories,
      Duration retryAfter,
      LongSupplier nanoTime,
      Runnable onFailure,
      DirectoryOpener opener) {
    this.retryAfter = retryAfter;
    this.nanoTime = nanoTime;
    this.opener = opener;
    this.onFailure = onFailure;
    for (Path directory : directories) {
      missing.put(directory, new UnopenedDirectory());
    }
  }

  /**
   * Opens the directories and starts their background work. Waits at most {@link
   * DiskHangDetector#OPERATION_TIMEOUT} for a disk.
   *
   * @param retryAfter retry interval for directories whose disk fails or hangs
   * @param nanoTime clock for timing disk operations
   * @param onFailure called whenever a directory fails to open
   * @throws IOException with a user-facing message, if a directory must not be used
   */
  static CacheDirectorySet open(
      List<Path> directories,
      Duration retryAfter,
      LongSupplier nanoTime,
      Runnable onFailure,
      DirectoryOpener opener)
      throws IOException {
    CacheDirectorySet stores =
        new CacheDirectorySet(directories, retryAfter, nanoTime, onFailure, opener);
    boolean complete = stores.openMissing();
    stores.start();
    if (!complete) {
      stores.retryThread = AbandonableCallRunner.daemon("curvefs-cache-retry", stores::retry);
      stores.retryThread.start();
    }
    return stores;
  }

  private synchronized void start() throws IOException {
    for (UnopenedDirectory each : missing.values()) {
      IOException cause = each.cause;
      if (cause != null && !isDiskError(cause)) {
        closed = true; // other attempts may still be in flight
        throw cause;
      }
    }
    started = true;
    all().forEach(DiskCacheDirectory::start);
  }

  /** Returns whether the failure is a disk error rather than an unsuitable directory. */
  private static boolean isDiskError(IOException cause) {
    return cause instanceof FileSystemException;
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
      if (!awaitAttempt(attempt.getValue(), begunAt)) {
        String cause = "no response for " + DiskHangDetector.OPERATION_TIMEOUT.toSeconds() + " s";
        failed(attempt.getKey(), new FileSystemException(attempt.getKey().toString(), null, cause));
      }
    }
    return areAllOpen();
  }

  /** Returns the directories that are not open, each with the reason. */
  synchronized Map<Path, String> unavailableDirectories() {
    Map<Path, String> leftOut = new LinkedHashMap<>();
    missing.forEach((directory, state) -> leftOut.put(directory, reason(state.cause)));
    return leftOut;
  }

  /**
   * Returns a human-readable reason; java.nio often conveys it only through the exception class.
   */
  private static String reason(@Nullable IOException cause) {
    if (cause instanceof AccessDeniedException) {
      return "permission denied";
    }
    if (cause instanceof NoSuchFileException) {
      return "it cannot be created";
    }
    if (cause instanceof FileAlreadyExistsException) {
      return "it is not a directory";
    }
    if (cause instanceof FileSystemException failure && failure.getReason() != null) {
      return failure.getReason();
    }
    return cause == null ? "no response" : cause.toString();
  }

  synchronized boolean areAllOpen() {
    return missing.isEmpty();
  }

  private synchronized Map<Path, CompletableFuture<Boolean>> beginAttempts() {
    Map<Path, CompletableFuture<Boolean>> begun = new LinkedHashMap<>();
    missing.forEach(
        (directory, state) -> {
          state.attempts.removeIf(CompletableFuture::isDone);
          if (state.attempts.size() < DiskHangDetector.PROBES_MAX) {
            CompletableFuture<Boolean> attempt =
                AbandonableCallRunner.start("curvefs-cache-open", () -> open(directory));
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
  private boolean awaitAttempt(CompletableFuture<Boolean> attempt, long begunAt) {
    while (!attempt.isDone()
        && nanoTime.getAsLong() - begunAt <= DiskHangDetector.OPERATION_TIMEOUT.toNanos()) {
      try {
        attempt.get(POLL_MILLIS, TimeUnit.MILLISECONDS);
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

  private synchronized void add(Path directory, DiskCacheDirectory store) {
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

  private synchronized void failed(Path directory, IOException cause) {
    UnopenedDirectory state = missing.get(directory);
    if (state == null || closed) {
      return;
    }
    onFailure.run();
    boolean isNew = state.cause == null || !state.cause.toString().equals(cause.toString());
    state.cause = cause;
    if (isNew && (started || isDiskError(cause))) {
      log.warn(
          "cache directory {} is out of service until it works; retrying every {} s: {}",
          directory,
          retryAfter.toSeconds(),
          cause.toString());
    }
  }

  List<DiskCacheDirectory> all() {
    return opened.stores;
  }

  /** Returns the open stores in the block's {@link RendezvousHash} order. */
  List<DiskCacheDirectory> ranked(SliceBlockId id) {
    OpenCacheDirectories now = opened;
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
    if (retryThread != null) {
      retryThread.interrupt();
    }
    List<CompletableFuture<Boolean>> ends =
        all().stream().map(CacheDirectorySet::closeAsync).toList();
    try {
      AbandonableCallRunner.await(
          "one of " + opened.directories,
          CompletableFuture.allOf(ends.toArray(CompletableFuture<?>[]::new)),
          CLOSE_TIMEOUT);
    } catch (IOException e) {
      log.warn("the disk cache was not closed cleanly: {}", e.getMessage());
    }
  }

  /**
   * Closes a store on a separate thread, because interrupting a thread that is in disk I/O blocks
   * until the disk responds.
   */
  private static CompletableFuture<Boolean> closeAsync(DiskCacheDirectory store) {
    return AbandonableCallRunner.start(
        "curvefs-cache-end",
        () -> {
          store.close();
          return true;
        });
  }
}
