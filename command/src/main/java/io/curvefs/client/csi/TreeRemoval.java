package io.curvefs.client.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Removes a directory with all in it, as {@code rm -r} does, without a mount. */
final class TreeRemoval {
  /** Requests under way at once: they share entries of the raft log. */
  private static final int THREADS = 16;

  private final NamespaceClient namespace;
  private final ExecutorService threads;

  /** The directories that were entered, the innermost first; a tree may be deeper than a stack. */
  private final Deque<Level> way = new ArrayDeque<>();

  /** A directory that is being emptied. */
  private static final class Level {
    final InodeId parent;
    final ByteString name;
    final InodeId directory;

    /** Of the last page that was listed. */
    final Deque<DirectoryEntry> subdirectories = new ArrayDeque<>();

    ByteString after = ByteString.EMPTY;
    boolean isListed;

    Level(InodeId parent, ByteString name, InodeId directory) {
      this.parent = parent;
      this.name = name;
      this.directory = directory;
    }
  }

  private TreeRemoval(NamespaceClient namespace, ExecutorService threads) {
    this.namespace = namespace;
    this.threads = threads;
  }

  /**
   * @throws RefusedException ENOTEMPTY when somebody goes on writing there; a repetition removes
   *     the rest
   */
  static void remove(NamespaceClient namespace, InodeId parent, ByteString name, InodeId directory)
      throws IOException {
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    try {
      new TreeRemoval(namespace, threads).run(new Level(parent, name, directory));
    } finally {
      threads.shutdownNow();
    }
  }

  private void run(Level top) throws IOException {
    way.push(top);
    while (!way.isEmpty()) {
      Level level = way.element();
      DirectoryEntry next = level.subdirectories.poll();
      if (next != null) {
        way.push(
            new Level(level.directory, next.getName(), new InodeId(next.getDentry().getChild())));
      } else if (!level.isListed) {
        removeFilesOfNextPage(level);
      } else {
        namespace.names().removeDirectory(level.parent, level.name);
        way.pop();
      }
    }
  }

  private void removeFilesOfNextPage(Level level) throws IOException {
    NamespaceClient.Page page =
        namespace.list(level.directory, level.after, namespace.beginListing());
    level.isListed = page.last() || page.entries().isEmpty();
    List<Future<?>> removals = new ArrayList<>();
    for (DirectoryEntry entry : page.entries()) {
      level.after = entry.getName();
      if (entry.getDentry().getType() == FileType.DIRECTORY) {
        level.subdirectories.add(entry);
      } else {
        removals.add(
            threads.submit(
                () -> {
                  namespace.names().unlink(level.directory, entry.getName());
                  return entry;
                }));
      }
    }
    for (Future<?> removal : removals) {
      await(removal);
    }
  }

  /** Each request has a bound of its own. */
  private static void await(Future<?> removal) throws IOException {
    try {
      removal.get();
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof RefusedException refused)) {
        throw new IOException(e.getCause());
      }
      if (refused.refusal() != Refusal.ENOENT) {
        throw refused;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }
}
