package io.curvefs.client.file.object;

import io.curvefs.proto.Timestamp;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The write-back journal, as one file uses it. {@link JournaledWrites} calls it under the file's
 * lock, so that the journal's records are in the same order as the file's changes. No method may
 * block or call back.
 */
public interface FileJournal {
  /**
   * Starts to append a block, unless the journal refuses it. Another thread later reports {@link
   * JournaledWrites#appended} or {@link JournaledWrites#appendFailed}.
   */
  JournalPosition append(PendingBlock block, List<ByteBuffer> content);

  /** Returns the position for a block that bypasses the journal. */
  JournalPosition bypass();

  /** Records the modification time of the file's blocks up to a sequence number. */
  CompletableFuture<Void> appendMtime(long upTo, Timestamp mtime);

  /** Records that this block replaces the one with the same position. */
  void rename(PendingBlock block);

  /** Returns whether the journal's disk has failed, so that its blocks cannot be uploaded. */
  boolean isLost();

  /** Returns when a block of any file was last uploaded from the journal. */
  long lastUploadNanos();
}
