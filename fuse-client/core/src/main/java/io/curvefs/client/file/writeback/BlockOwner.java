package io.curvefs.client.file.writeback;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.writeback.journal.Journal;

/** The file that owns a block. Called without any lock held. */
interface BlockOwner {
  /** Returns the journal with its blocks. Takes no lock. */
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

  /** The object store has timed out or rejected the block, which is retried. Must not block. */
  default void uploadFailed(PendingBlock block, Throwable cause) {}

  /**
   * Checks whether the file still exists after one of its blocks could not be read from the
   * journal. Otherwise a deletion would be noticed only at the commit.
   */
  void checkFileExists();
}
