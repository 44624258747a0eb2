package io.curvefs.client.file.writeback;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;

/**
 * The callbacks through which the upload queue reaches the file that owns a block. They are called
 * without any lock held.
 */
interface BlockOwner {
  /** Returns the journal that contains the file's blocks. Takes no lock. */
  Journal journal();

  /** Whether the block still needs to be committed. */
  boolean isWanted(PendingBlock block);

  /**
   * Reports that an upload attempt succeeded or failed. May run on an object store thread, so it
   * must not block.
   */
  void uploadedFromJournal(PendingBlock block, boolean good);

  /** Offers an uploaded block's content, which is valid during the call. Must not block. */
  default void cacheUploaded(SliceBlockId id, PagedBytes content) {}

  /**
   * Reports that an upload has failed, for example with a timeout or a rejection by the object
   * store. The upload will be retried. Must not block.
   */
  default void uploadFailed(PendingBlock block, Throwable cause) {}

  /**
   * Checks whether the file still exists after one of its blocks could not be read from the
   * journal. Otherwise a deletion would be noticed only at the commit.
   */
  void checkFileExists();
}
