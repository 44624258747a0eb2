package io.curvefs.client.file.writeback;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.UnreadableException;
import java.io.IOException;
import java.time.Duration;

/** Reads a block for its upload: from its journal, or else from a copy. Thread-safe. */
record UploadSource(PagePool pool, FallbackBlockReader copies) {
  private static final Duration PAGE_WAIT_TIMEOUT = Duration.ofSeconds(30);

  /** Other sources of a block on this host. */
  @FunctionalInterface
  interface FallbackBlockReader {
    /**
     * Reads a block.
     *
     * @return the data, with a reference that the caller must release
     */
    PagedBytes read(SliceBlockId id) throws IOException;
  }

  PagedBytes read(Journal journal, SliceBlockId id, Runnable onGoodRead) throws IOException {
    try {
      return PagedBytes.fill(
          pool,
          id.length(),
          PAGE_WAIT_TIMEOUT,
          into -> {
            if (!journal.read(id, 0, id.length(), into)) {
              throw new IOException("block " + id + " is no longer in the journal");
            }
            onGoodRead.run();
          });
    } catch (UnreadableException e) {
      try {
        return copies.read(id);
      } catch (IOException none) {
        throw e;
      }
    }
  }
}
