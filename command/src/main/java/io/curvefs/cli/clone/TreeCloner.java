package io.curvefs.cli.clone;

import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Clones a file or tree within one file system using copy_file_range(2). The calling thread walks
 * the tree and creates directories; workers create everything else, and the last thread to finish
 * in a directory sets its attributes. Unreadable or concurrently deleted entries are skipped; any
 * other failure aborts the clone. Single use.
 */
final class TreeCloner {
  private static final int WAITING_MAX = 1024;
  private static final long PROGRESS_MILLIS = 200;

  private final InodeCopier copies = new InodeCopier();
  private final ThreadPoolExecutor workers;
  private final CloneListener listener;
  private final Queue<IOException> skipped = new ConcurrentLinkedQueue<>();
  private final AtomicReference<@Nullable Exception> failure = new AtomicReference<>();

  /**
   * Maps the inode number of a hard-linked original to the path of its copy, which is null if
   * copying failed.
   */
  private final Map<Long, CompletableFuture<@Nullable Path>> linked = new ConcurrentHashMap<>();

  /** Receives progress on the thread that runs the clone. */
  interface CloneListener {
    void progressed(CloneTotals soFar);

    void skipped(IOException reason);
  }

  @FunctionalInterface
  private interface CloneStep {
    void run() throws IOException;
  }

  /** A directory whose entries are still being copied. */
  private final class PendingDirectory {
    final Path original;
    final LstatResult status;
    final Path copy;
    final @Nullable PendingDirectory parent;

    /** The number of entries in progress, plus one while the directory is being listed. */
    final AtomicInteger unfinished = new AtomicInteger(1);

    PendingDirectory(
        Path original, LstatResult status, Path copy, @Nullable PendingDirectory parent) {
      this.original = original;
      this.status = status;
      this.copy = copy;
      this.parent = parent;
    }

    void entryFinished() {
      if (unfinished.decrementAndGet() == 0) {
        attempt(() -> copies.finish(original, status, copy));
        if (parent != null) {
          parent.entryFinished();
        }
      }
    }
  }

  TreeCloner(int threads, CloneListener listener) {
    this.listener = listener;
    this.workers =
        new ThreadPoolExecutor(
            threads,
            threads,
            0,
            TimeUnit.SECONDS,
            new ArrayBlockingQueue<>(WAITING_MAX),
            new ThreadPoolExecutor.CallerRunsPolicy());
  }

  /**
   * Runs the clone.
   *
   * @param copy must not exist; a partial copy remains after a failure
   */
  CloneTotals run(Path original, Path copy) throws IOException {
    LstatResult status = LstatResult.of(original);
    if (!status.isDirectory()) {
      copies.make(original, status, copy, false);
      copies.removeInheritedAcls(copy);
      copies.finish(original, status, copy);
      return copies.totals();
    }

    copies.makeDirectory(copy);
    copies.removeInheritedAcls(copy);
    try {
      fill(new PendingDirectory(original, status, copy, null), LstatResult.of(copy));
    } finally {
      awaitWorkers();
    }
    Exception failed = failure.get();
    if (failed instanceof IOException expected) {
      throw expected;
    }
    if (failed != null) {
      throw new IllegalStateException(failed);
    }
    return copies.totals();
  }

  private void fill(PendingDirectory directory, LstatResult top) {
    attempt(
        () -> {
          try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory.original)) {
            for (Path entry : entries) {
              if (failure.get() != null) {
                return;
              }
              attempt(() -> begin(directory, entry, top));
              notifyListener();
            }
          } catch (DirectoryIteratorException e) {
            throw new IOException(FileNameCodec.of(directory.original) + ": " + e.getMessage(), e);
          }
        });
    directory.entryFinished();
  }

  private void begin(PendingDirectory directory, Path original, LstatResult top)
      throws IOException {
    LstatResult status = LstatResult.of(original);
    Path copy = directory.copy.resolve(original.getFileName());
    if (status.device() != top.device()) {
      skipped.add(
          new FileSystemException(
              FileNameCodec.of(original), null, "another file system is mounted there"));
    } else if (status.inode() == top.inode()) { // through a bind mount or a concurrent rename
      throw new FileSystemException(
          FileNameCodec.of(original), null, "the destination is inside the source");
    } else if (status.isDirectory()) {
      copies.makeDirectory(copy);
      directory.unfinished.incrementAndGet();
      fill(new PendingDirectory(original, status, copy, directory), top);
    } else {
      directory.unfinished.incrementAndGet();
      workers.execute(
          () -> {
            attempt(() -> makeOrLink(original, status, copy));
            directory.entryFinished();
          });
    }
  }

  private void makeOrLink(Path original, LstatResult status, Path copy) throws IOException {
    CompletableFuture<@Nullable Path> made = new CompletableFuture<>();
    CompletableFuture<@Nullable Path> earlier =
        status.links() < 2 ? null : linked.putIfAbsent(status.inode(), made);
    Path first = earlier == null ? null : earlier.join();
    if (first != null) {
      copies.link(first, copy);
      return;
    }
    try {
      copies.make(original, status, copy, true);
      copies.finish(original, status, copy);
      made.complete(copy);
    } finally {
      made.complete(null);
    }
  }

  private void attempt(CloneStep step) {
    try {
      if (failure.get() == null) {
        step.run();
      }
    } catch (AccessDeniedException | NoSuchFileException e) {
      skipped.add(e);
    } catch (IOException | RuntimeException e) {
      failure.compareAndSet(null, e);
    }
  }

  private void awaitWorkers() throws InterruptedIOException {
    workers.shutdown();
    try {
      while (!workers.awaitTermination(PROGRESS_MILLIS, TimeUnit.MILLISECONDS)) {
        notifyListener();
      }
    } catch (InterruptedException e) {
      workers.shutdownNow();
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted");
    }
    notifyListener();
  }

  private void notifyListener() {
    for (IOException reason = skipped.poll(); reason != null; reason = skipped.poll()) {
      listener.skipped(reason);
    }
    listener.progressed(copies.totals());
  }
}
