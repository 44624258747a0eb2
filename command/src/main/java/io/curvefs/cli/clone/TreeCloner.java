package io.curvefs.cli.clone;

import io.curvefs.cli.local.DirectoryWalker;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.FileStatus.InodeKey;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Clones a file or tree within one file system using copy_file_range(2). The calling thread walks
 * the tree and creates directories; workers create everything else, and the last thread to finish
 * in a directory sets its attributes. Unreadable or concurrently deleted entries are skipped; any
 * other failure aborts the clone. Single use.
 */
final class TreeCloner {
  private static final int WAITING_MAX = 1024;
  private static final Duration PROGRESS_INTERVAL = Duration.ofMillis(200);

  private final InodeCopier copies = new InodeCopier();
  private final DirectoryWalker<PendingDirectory> walker = new DirectoryWalker<>();
  private final WorkerPool workers;
  private final FailFastTasks tasks;
  private final CloneListener listener;
  private final Queue<IOException> skipped = new ConcurrentLinkedQueue<>();

  /**
   * Maps the inode of a hard-linked original to the path of its copy, which is null if copying
   * failed.
   */
  private final Map<InodeKey, CompletableFuture<@Nullable Path>> linked = new ConcurrentHashMap<>();

  /** Receives progress on the thread that runs the clone. */
  interface CloneListener {
    void progressed(CloneTotals soFar);

    void skipped(IOException reason);
  }

  /** A directory whose entries are still being copied. */
  private final class PendingDirectory {
    final Path original;
    final FileStatus status;
    final Path copy;
    final @Nullable PendingDirectory parent;

    /** The number of entries in progress, plus one while the directory is being listed. */
    final AtomicInteger unfinished = new AtomicInteger(1);

    PendingDirectory(
        Path original, FileStatus status, Path copy, @Nullable PendingDirectory parent) {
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
    this.workers = new WorkerPool(Scheduler.SYSTEM, "clone", threads, InterruptPolicy.FAIL);
    this.tasks = new FailFastTasks(workers, threads + WAITING_MAX);
  }

  /**
   * Runs the clone.
   *
   * @param copy must not exist; a partial copy remains after a failure
   */
  CloneTotals run(Path original, Path copy) throws IOException {
    FileStatus status = FileStatus.of(original);
    if (!status.isDirectory()) {
      copies.make(original, status, copy, false);
      copies.removeInheritedAcls(copy);
      copies.finish(original, status, copy);
      return copies.totals();
    }

    copies.makeDirectory(copy);
    copies.removeInheritedAcls(copy);
    FileStatus top = FileStatus.of(copy);
    try (workers;
        walker) {
      tasks.runHere(() -> walk(new PendingDirectory(original, status, copy, null), top));
      while (!tasks.awaitIdle(PROGRESS_INTERVAL)) {
        notifyListener();
      }
    }
    notifyListener();
    tasks.throwIfFailed();
    return copies.totals();
  }

  private void walk(PendingDirectory root, FileStatus top) throws IOException {
    enter(root);
    for (DirectoryWalker.Step<PendingDirectory> step = walker.next();
        step != null;
        step = walker.next()) {
      tasks.requireRunning();
      if (step instanceof DirectoryWalker.Entry<PendingDirectory> entry) {
        attempt(() -> begin(entry.parent(), entry.path(), top));
        notifyListener();
      } else if (step instanceof DirectoryWalker.End<PendingDirectory> end) {
        if (end.failure() != null) {
          throw new IOException(
              FileNameCodec.of(end.directory().original) + ": " + end.failure(), end.failure());
        }
        end.directory().entryFinished();
      }
    }
  }

  /** An unreadable directory is copied without its entries. */
  private void enter(PendingDirectory directory) throws IOException {
    try {
      walker.enter(directory.original, directory);
    } catch (AccessDeniedException | NoSuchFileException e) {
      skipped.add(e);
      directory.entryFinished();
    }
  }

  private void begin(PendingDirectory directory, Path original, FileStatus top) throws IOException {
    FileStatus status = FileStatus.of(original);
    Path copy = directory.copy.resolve(original.getFileName());
    if (status.key().device() != top.key().device()) {
      skipped.add(
          new FileSystemException(
              FileNameCodec.of(original), null, "another file system is mounted there"));
    } else if (status.isSameInode(top)) { // through a bind mount or a concurrent rename
      throw new FileSystemException(
          FileNameCodec.of(original), null, "the destination is inside the source");
    } else if (status.isDirectory()) {
      copies.makeDirectory(copy);
      directory.unfinished.incrementAndGet();
      enter(new PendingDirectory(original, status, copy, directory));
    } else {
      directory.unfinished.incrementAndGet();
      tasks.startOrRunHere(
          () -> {
            attempt(() -> makeOrLink(original, status, copy));
            directory.entryFinished();
          });
    }
  }

  private void makeOrLink(Path original, FileStatus status, Path copy) throws IOException {
    CompletableFuture<@Nullable Path> made = new CompletableFuture<>();
    CompletableFuture<@Nullable Path> earlier =
        status.links() < 2 ? null : linked.putIfAbsent(status.key(), made);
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

  private void attempt(FailFastTasks.Task step) {
    tasks.runHere(
        () -> {
          try {
            step.run();
          } catch (AccessDeniedException | NoSuchFileException e) {
            skipped.add(e);
          }
        });
  }

  private void notifyListener() {
    for (IOException reason = skipped.poll(); reason != null; reason = skipped.poll()) {
      listener.skipped(reason);
    }
    listener.progressed(copies.totals());
  }
}
