package io.curvefs.client.vfs;

import io.curvefs.id.InodeId;

/**
 * Receives file open and close events. Called synchronously during open and close, so it must not
 * block.
 */
public interface OpenListener {
  /** A handle of the file was opened. */
  void opened(InodeId inode);

  /** The file's last handle was closed. */
  void closed(InodeId inode);
}
