package io.curvefs.client.vfs;

import io.curvefs.id.InodeId;

/** Notified of files whose pages the kernel must no longer use. Must not block. */
@FunctionalInterface
public interface StalePageListener {
  void onStale(InodeId inode);
}
