package io.curvefs.client.file.object;

/**
 * The state of a {@link PendingBlock}. The upper path is write-through, the lower one write-back.
 *
 * <pre>
 *                  AWAITING_RETRY <---- inline data declined
 *                      ^  |                   |
 *                      |  v                   |
 *   SEALED --------> UPLOADING ----------> READY ------> COMMITTED
 *    |  ^                                  ^ ^ |
 *    v  | disk failed                      | | | inline data declined
 *  APPENDING ------> JOURNALED ------------+ | |
 *                      |  ^------------------|-+
 *                      v                     |
 *               RETRYING_FROM_JOURNAL -------+
 * </pre>
 *
 * <p>Reconciliation may find that any block in the journal is already COMMITTED. Every pending
 * block can become DROPPED or OBSOLETE. An append or upload that is in flight then still completes,
 * and only releases what it holds.
 */
enum BlockState {
  /** The block is in memory, and no I/O for it is in flight. */
  SEALED,
  /**
   * The block is being uploaded from memory. An inline block is only copied to the shared cache.
   */
  UPLOADING,
  /**
   * The block is in memory after a failed upload or a declined inline commit. The next flush starts
   * its upload.
   */
  AWAITING_RETRY,
  /** The block is in memory, and is being written to the journal. */
  APPENDING,
  /** The block is durable in the journal, and is queued for its upload or being uploaded. */
  JOURNALED,
  /** Like {@link #JOURNALED}, after a failed upload. */
  RETRYING_FROM_JOURNAL,
  /**
   * The block can be committed, or its commit is in flight. It is either in the bucket or needs no
   * upload, because it is inline or superseded.
   */
  READY,
  COMMITTED,
  /**
   * The block was lost after a failure, or was replaced by the same data under a new id. Its
   * object, if it has one, is not deleted.
   */
  DROPPED,
  /** The block is no longer needed, because its file was removed or truncated to zero. */
  OBSOLETE;

  boolean isPending() {
    return this != COMMITTED && this != DROPPED && this != OBSOLETE;
  }

  /**
   * Returns the next state.
   *
   * @throws IllegalStateException if it cannot follow this one
   */
  BlockState to(BlockState next) {
    boolean isLegal =
        switch (next) {
          case SEALED -> this == APPENDING;
          case UPLOADING -> this == SEALED || this == AWAITING_RETRY;
          case AWAITING_RETRY -> this == UPLOADING || this == READY;
          case APPENDING -> this == SEALED;
          case JOURNALED -> this == APPENDING || this == READY;
          case RETRYING_FROM_JOURNAL -> this == JOURNALED;
          case READY -> this == UPLOADING || this == JOURNALED || this == RETRYING_FROM_JOURNAL;
          case COMMITTED -> this == READY || this == JOURNALED || this == RETRYING_FROM_JOURNAL;
          case DROPPED, OBSOLETE -> isPending();
        };
    if (!isLegal) {
      throw new IllegalStateException("a block cannot go from " + this + " to " + next);
    }
    return next;
  }
}
