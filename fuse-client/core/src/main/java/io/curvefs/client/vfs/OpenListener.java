package io.curvefs.client.vfs;

import io.curvefs.id.InodeId;

/**
 * Follows the files that programs read; see {@link ReadProgressTracker}. Called during requests, so
 * it must not block.
 */
public interface OpenListener {
  /** An open file is being read. */
  void opened(InodeId inode);

  /** The last handle of such a file was closed. */
  void closed(InodeId inode);
}
