package io.curvefs.client.pagecache;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;

/**
 * The kernel's caches, as a mount can change them. The defaults describe a kernel that caches
 * nothing. Calls may be concurrent and repeated, and never fail. A regular file's node has the
 * number of its inode.
 */
public interface Kernel {
  Kernel NONE = new Kernel() {};

  /** Whether the kernel caches pages without sending opens and closes ({@code no_open}). */
  default boolean skipsOpens() {
    return false;
  }

  /** Whether munmap(2) returns before its pages are written back, as before Linux 6.16. */
  default boolean queuesMappedPages() {
    return false;
  }

  default int pageBytes() {
    return PageSummary.PAGE_BYTES;
  }

  /** Invalidates a node's attributes, also those of the replies in flight. Does not block. */
  default void invalidateAttributes(long node) {}

  /** Invalidates a directory entry. Waits for the kernel's lock of the directory. */
  default void invalidateEntry(long parentNode, ByteString name) {}

  /**
   * Invalidates a file's attributes, and drops its pages from the one that contains an offset.
   * Waits for the lock of each, and writes back the dirty ones one at a time.
   */
  default void dropPages(InodeId inode, long from) {}

  /** Sets a file's length unless it is greater. Waits for the lock of the last page. */
  default void raiseLength(InodeId inode, long length) {}

  /**
   * Gives the kernel a file's length even if it is shorter, and although writes keep it from
   * accepting any reply. Does not block.
   *
   * @param then runs afterwards, even if that was not possible
   */
  default void resetLength(InodeId inode, Runnable then) {
    then.run();
  }

  /**
   * Waits for a file's dirty and {@linkplain #queuesMappedPages queued} pages. Not for a request
   * that holds the kernel's lock of the file.
   */
  default void syncPages(InodeId inode) {}

  /** Runs a wait that depends on other requests, which must still be served meanwhile. */
  default void runIdle(Runnable wait) {
    wait.run();
  }
}
