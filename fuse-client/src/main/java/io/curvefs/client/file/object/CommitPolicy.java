package io.curvefs.client.file.object;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.CommitExtents;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decides when {@link BlockUploader} commits which blocks of one file, and receives the outcomes.
 * The defaults describe write-through. All methods except {@link #onDeclined}, {@link
 * #onCommitRejected} and {@link #onCommitted} are called under the file's lock and must not block.
 */
public interface CommitPolicy {
  /** Commits blocks as soon as enough of them are uploaded. */
  CommitPolicy WRITE_THROUGH = new CommitPolicy() {};

  /** Whether commits must wait until the outcome of an earlier one is known. */
  default boolean isInDoubt() {
    return false;
  }

  /** Whether commits may be deferred for long, so that attribute changes must not wait for them. */
  default boolean defersCommits() {
    return false;
  }

  /**
   * Whether a background commit should start.
   *
   * @param enoughUploaded whether the uploaded blocks at the head of the queue are worth a commit
   */
  default boolean isCommitDue(boolean enoughUploaded) {
    return enoughUploaded;
  }

  /** The most blocks that the next commit may take. */
  default int blocksMax() {
    return Integer.MAX_VALUE;
  }

  /** The new deadline of a wait for a block that is not being uploaded from memory. */
  default long stallDeadline(long before) {
    return before;
  }

  /** Completes the request that is about to commit these blocks. */
  default void prepare(List<PendingBlock> blocks, CommitExtents.Builder request) {}

  /** Other clients now see this block and all before it. */
  default void committedUpTo(PendingBlock last) {}

  /**
   * A commit of journaled blocks has failed.
   *
   * @param refused null after an internal error
   */
  default void notCommitted(@Nullable ErrorCodeException refused) {}

  /** Handles a refused commit; what it throws goes to the thread that sent the commit. */
  default void onCommitRejected(List<PendingBlock> blocks, ErrorCodeException refused)
      throws ErrorCodeException {
    throw refused;
  }

  /** The metaserver has declined the data of these journaled blocks, so they must be uploaded. */
  default void onDeclined(List<PendingBlock> blocks) {}

  /** These blocks are committed. */
  default void onCommitted(List<PendingBlock> blocks) {}
}
