package io.curvefs.client.file.object;

import io.curvefs.error.ErrorCodeException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Notifies write-back of the outcomes of one file's commits. It is called without the file's lock.
 */
public interface JournalCommitListener {
  JournalCommitListener NONE = new JournalCommitListener() {};

  default void onCommitted(List<PendingBlock> blocks) {}

  /** The metaserver has declined the data of these journaled blocks, so they must be uploaded. */
  default void onDeclined(List<PendingBlock> blocks) {}

  /** These unmarked blocks must never be committed, not even by the next mount. */
  default void onUnmergeable(List<PendingBlock> blocks, String cause) {}

  /**
   * A commit of journaled blocks has failed, and the file commits nothing until it is {@link
   * JournaledWrites#reconciled}.
   *
   * @param refused null after an internal error
   */
  default void onInDoubt(@Nullable ErrorCodeException refused) {}
}
