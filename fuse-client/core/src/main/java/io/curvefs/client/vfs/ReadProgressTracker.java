package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.id.InodeId;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Tells the reading of a file from a peek at its header or footer, and reports only the former to
 * an {@link OpenListener}. Thread-safe.
 *
 * <p>The mount does not see hits in the page cache. A file that is closed without a read request
 * therefore counts as read if the kernel may have its pages, unless those came from a peek.
 */
final class ReadProgressTracker {
  /** Of such a file, a peek reads a large part, so every open counts. */
  private static final long SMALL_FILE_BYTES = 256 << 10;

  private static final long FOOTER_BYTES_MAX = 4 << 20;

  /** Low enough for a reader of one column or one row group. */
  private static final long REQUIRED_BYTES_MAX = 1 << 20;

  private static final int PEEKED_FILES_MAX = 50_000;

  private final Predicate<InodeId> mayHavePages;
  private final Cache<InodeId, Boolean> peeked =
      Caffeine.newBuilder().executor(Runnable::run).maximumSize(PEEKED_FILES_MAX).build();
  private volatile @Nullable OpenListener listener;

  ReadProgressTracker(Predicate<InodeId> mayHavePages) {
    this.mayHavePages = mayHavePages;
  }

  void setListener(OpenListener newListener) {
    listener = newListener;
  }

  FileProgress track(InodeId inode) {
    return new FileProgress(inode);
  }

  /** The reads of one file, from its first open to its last close. */
  final class FileProgress {
    private final InodeId inode;
    private final AtomicLong bodyBytes = new AtomicLong();
    private final AtomicBoolean isRead = new AtomicBoolean();
    private volatile boolean hasRequests;

    private FileProgress(InodeId inode) {
      this.inode = inode;
    }

    void onOpened(long length) {
      if (length <= SMALL_FILE_BYTES) {
        markRead();
      }
    }

    /** A file is read after an eighth of it, not counting its last quarter. Both have a limit. */
    void onRead(long offset, int bytes, long length) {
      if (isRead.get()) {
        return;
      }
      hasRequests = true;
      long footer = length - Math.min(length / 4, FOOTER_BYTES_MAX);
      long body = bodyBytes.addAndGet(Math.max(0, Math.min(bytes, footer - offset)));
      if (body >= Math.min(length / 8, REQUIRED_BYTES_MAX)) {
        peeked.invalidate(inode);
        markRead();
      }
    }

    void markRead() {
      OpenListener current = listener;
      if (!isRead.getAndSet(true) && current != null) {
        current.opened(inode);
      }
    }

    void onLastClose() {
      OpenListener current = listener;
      if (current == null) {
        return;
      }
      if (isRead.get() || wasServedByKernel()) {
        markRead();
        current.closed(inode);
      } else if (hasRequests) {
        peeked.put(inode, true);
      }
    }

    private boolean wasServedByKernel() {
      return !hasRequests && peeked.getIfPresent(inode) == null && mayHavePages.test(inode);
    }
  }
}
