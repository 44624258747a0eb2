package io.curvefs.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.PagedTreeWalker;
import io.curvefs.client.meta.PagedTreeWalker.Cursor;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.StatusException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Removes a directory recursively, like {@code rm -r}, without a mount. */
final class TreeRemover {
  /** The number of requests in flight. Concurrent requests share Raft log entries. */
  private static final int THREADS = 16;

  /** A directory is visited twice: to empty it, and then to remove it. */
  private record Directory(InodeId parent, ByteString name, InodeId id, boolean isEmptied) {}

  private TreeRemover() {}

  /**
   * Removes a directory and its contents.
   *
   * @throws StatusException ENOTEMPTY if another client keeps writing there; a retry removes the
   *     rest
   */
  static void remove(NamespaceClient namespace, InodeId parent, ByteString name, InodeId directory)
      throws IOException {
    ExecutorService threads = Executors.newFixedThreadPool(THREADS);
    try {
      PagedTreeWalker<Directory> walker =
          new PagedTreeWalker<>(new Directory(parent, name, directory, false), ByteString.EMPTY);
      while (walker.hasNext()) {
        Cursor<Directory> cursor = walker.next();
        Directory at = cursor.directory();
        if (at.isEmptied) {
          namespace.mutator().removeDirectory(at.parent, at.name);
          continue;
        }
        NamespaceClient.DirectoryPage page =
            namespace.list(at.id, cursor.after(), namespace.beginListing());
        List<Directory> next = removeFiles(namespace, threads, at.id, page);
        if (page.resumeAfter() == null) {
          next.add(new Directory(at.parent, at.name, at.id, true));
        }
        walker.listed(cursor, page.resumeAfter(), next);
      }
    } finally {
      threads.shutdownNow();
    }
  }

  /** Unlinks the files of a page and returns its subdirectories. */
  private static List<Directory> removeFiles(
      NamespaceClient namespace,
      ExecutorService threads,
      InodeId directory,
      NamespaceClient.DirectoryPage page)
      throws IOException {
    List<Directory> subdirectories = new ArrayList<>();
    List<Future<?>> removals = new ArrayList<>();
    for (DirectoryEntry entry : page.entries()) {
      if (entry.getDentry().getType() == FileType.DIRECTORY) {
        InodeId child = new InodeId(entry.getDentry().getChild());
        subdirectories.add(new Directory(directory, entry.getName(), child, false));
      } else {
        removals.add(
            threads.submit(
                () -> {
                  namespace.mutator().unlink(directory, entry.getName());
                  return entry;
                }));
      }
    }
    for (Future<?> removal : removals) {
      await(removal);
    }
    return subdirectories;
  }

  /** Waits without a timeout, because each request has its own. */
  private static void await(Future<?> removal) throws IOException {
    try {
      removal.get();
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof StatusException refused)) {
        throw new IOException(e.getCause());
      }
      if (refused.errorCode() != ErrorCode.ENOENT) {
        throw refused;
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }
}
