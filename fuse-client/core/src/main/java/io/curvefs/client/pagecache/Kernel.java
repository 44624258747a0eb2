package io.curvefs.client.pagecache;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;

/**
 * The operations with which a mount changes the kernel's caches. The default methods describe a
 * kernel that caches nothing. Calls may be concurrent and repeated, and never fail. The node id of
 * a regular file is its inode number.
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
    return 4096;
  }

  /** Invalidates a node's attributes, also those of the replies in flight. Does not block. */
  default void invalidateAttributes(long node) {}

  /** Invalidates a directory entry. Waits for the kernel's lock of the directory. */
  default void invalidateEntry(long parentNode, ByteString name) {}

  /**
   * Invalidates a file's attributes, and drops the pages that overlap a range, which may end at
   * {@link Long#MAX_VALUE}. The call waits for the lock of each page, and writes back the dirty
   * pages one at a time.
   */
  default void dropPages(InodeId inode, long from, long to) {}

  /**
   * Raises the kernel's length of a file to the given value; a greater length stays unchanged. The
   * call waits for the lock of the last page.
   */
  default void raiseLength(InodeId inode, long length) {}

  /** Like {@link #raiseLength}, but returns false instead if a read holds the last page. */
  default boolean tryRaiseLength(InodeId inode, long length) {
    return true;
  }

  /**
   * Makes the kernel adopt a file's actual length, even if that is shorter than its own and
   * concurrent writes make it discard ordinary replies. Does not block.
   *
   * @param then runs afterwards, even if the length could not be reset
   */
  default void resetLength(InodeId inode, Runnable then) {
    then.run();
  }

  /**
   * Waits until a file's dirty and {@linkplain #queuesMappedPages queued} pages are written back.
   * It must not be called for a request that holds the kernel's lock of the file.
   */
  default void syncPages(InodeId inode) {}

  /** Runs a wait that depends on other requests, which must still be served meanwhile. */
  default void runIdle(Runnable wait) {
    wait.run();
  }
}
