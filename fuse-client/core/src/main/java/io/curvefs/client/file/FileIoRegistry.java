package io.curvefs.client.file;

import io.curvefs.id.InodeId;
import io.curvefs.runtime.concurrent.Stripes;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tracks one I/O object for each file of a mount that is open or still has data to commit.
 * Thread-safe.
 *
 * @param <F> the type of the I/O objects
 */
public final class FileIoRegistry<F extends FileIo> {
  private static final int FLUSH_THREADS = 64;

  private final Function<InodeId, F> make;
  private final Consumer<F> lastClosed;
  private final Predicate<F> isKept;

  /** A file is created, closed and removed under the lock of its stripe. */
  private final Stripes<Map<InodeId, RefCountedFile<F>>> stripes = new Stripes<>(HashMap::new);

  /** Makes the data of one file durable. */
  @FunctionalInterface
  public interface Flush<F> {
    void run(F file) throws IOException;
  }

  private static final class RefCountedFile<F> {
    final F file;
    int openers;
    boolean wasOpened;

    RefCountedFile(F file) {
      this.file = file;
    }
  }

  /**
   * @param lastClosed called on the last close of a file; must not block
   * @param isKept whether a file must be retained although it is not open
   */
  public FileIoRegistry(Function<InodeId, F> make, Consumer<F> lastClosed, Predicate<F> isKept) {
    this.make = make;
    this.lastClosed = lastClosed;
    this.isKept = isKept;
  }

  private RefCountedFile<F> held(Map<InodeId, RefCountedFile<F>> files, InodeId inode) {
    return files.computeIfAbsent(inode, i -> new RefCountedFile<>(make.apply(i)));
  }

  /** See {@link FileIoProvider#open}. */
  public F open(InodeId inode) {
    Map<InodeId, RefCountedFile<F>> files = stripes.of(inode);
    synchronized (files) {
      RefCountedFile<F> held = held(files, inode);
      held.openers++;
      held.wasOpened = true;
      return held.file;
    }
  }

  /** Retains a file without opening it. {@link #removeIfIdle} must be called later. */
  public F retain(InodeId inode) {
    Map<InodeId, RefCountedFile<F>> files = stripes.of(inode);
    synchronized (files) {
      return held(files, inode).file;
    }
  }

  /** See {@link FileIoProvider#find}. */
  public @Nullable F find(InodeId inode) {
    Map<InodeId, RefCountedFile<F>> files = stripes.of(inode);
    synchronized (files) {
      RefCountedFile<F> held = files.get(inode);
      return held == null ? null : held.file;
    }
  }

  /** See {@link FileIoProvider#close(FileIo)}. */
  public void close(FileIo file) {
    Map<InodeId, RefCountedFile<F>> files = stripes.of(file.inode());
    synchronized (files) {
      RefCountedFile<F> held = files.get(file.inode());
      if (held == null || held.file != file || held.openers == 0) {
        throw new IllegalStateException("inode " + file.inode().value() + " is not open");
      }
      held.openers--;
      if (held.openers == 0) {
        lastClosed.accept(held.file);
      }
      removeIfIdle(file.inode());
    }
  }

  /**
   * Removes the file if it is closed and no longer needs to be retained. One that has lost
   * recovered data stays until its first open, because a handle of the previous worker must report
   * that.
   */
  public void removeIfIdle(InodeId inode) {
    Map<InodeId, RefCountedFile<F>> files = stripes.of(inode);
    synchronized (files) {
      RefCountedFile<F> held = files.get(inode);
      if (held != null
          && held.openers == 0
          && !isKept.test(held.file)
          && (held.wasOpened || held.file.failures() == 0)) {
        files.remove(inode);
      }
    }
  }

  public List<F> all() {
    List<F> all = new ArrayList<>();
    for (Map<InodeId, RefCountedFile<F>> files : stripes) {
      synchronized (files) {
        files.values().forEach(held -> all.add(held.file));
      }
    }
    return all;
  }

  /**
   * See {@link FileIoProvider#flushAll}. Flushes in parallel, because each file may wait for an
   * unresponsive metaserver.
   */
  public Map<InodeId, String> flushAll(Scheduler scheduler, Flush<F> flush) {
    List<F> all = all();
    if (all.isEmpty()) {
      return Map.of();
    }
    ExecutorService threads =
        scheduler.newPool("flush-all", Math.min(all.size(), FLUSH_THREADS), all.size());
    try {
      Map<InodeId, String> failures = new ConcurrentHashMap<>();
      scheduler.join(
          CompletableFuture.allOf(
              all.stream()
                  .map(
                      file -> CompletableFuture.runAsync(() -> run(flush, file, failures), threads))
                  .toArray(CompletableFuture<?>[]::new)));
      return failures;
    } finally {
      threads.shutdown();
    }
  }

  private void run(Flush<F> flush, F file, Map<InodeId, String> failures) {
    try {
      flush.run(file);
    } catch (IOException e) {
      failures.put(file.inode(), String.valueOf(e.getMessage()));
    }
  }
}
