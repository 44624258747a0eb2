package io.curvefs.client.file.writeback.journal;

import java.io.IOException;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Thrown when a block is corrupt or cannot be read from the disk. */
public final class UnreadableException extends IOException {
  private static final long serialVersionUID = 1;

  UnreadableException(
      String journal, JournalState.StoredBlock stored, @Nullable IOException failure) {
    super(
        String.format(
            Locale.ROOT,
            "block %s of inode %s ('find DIR -inum %s' names the file) %s in write-back journal"
                + " %s, segment %016x",
            stored.block().id(),
            stored.block().inode(),
            stored.block().inode(),
            failure == null ? "is damaged" : "cannot be read (" + failure.getMessage() + ")",
            journal,
            stored.segment()),
        failure);
  }

  /** Whether the failure is permanent: the read succeeded but returned different data. */
  public boolean isPermanent() {
    return getCause() == null;
  }
}
