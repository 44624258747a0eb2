package io.curvefs.client.file;

import io.curvefs.id.InodeId;

/** Is notified of this mount's own changes to file data. Must not block. */
public interface FileDataListener {
  /** For changes that local readers treat like those of another mount. */
  FileDataListener IGNORING =
      new FileDataListener() {
        @Override
        public void changedLocally(InodeId inode, long previous, long dataVersion) {}

        @Override
        public void localWritesLost(InodeId inode) {}
      };

  /**
   * Reports that this mount has changed a file's data.
   *
   * @param previous the data version to which the change was applied. If this mount knew an earlier
   *     one, another mount has modified the file in between
   * @param dataVersion the version after the change
   */
  void changedLocally(InodeId inode, long previous, long dataVersion);

  /** Reports that data written by this mount, which local readers may have seen, has been lost. */
  void localWritesLost(InodeId inode);
}
