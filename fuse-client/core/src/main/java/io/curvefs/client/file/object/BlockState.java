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
  /** In memory, with no I/O in flight. */
  SEALED,
  /** Being uploaded from memory. An inline block is only copied to the shared cache. */
  UPLOADING,
  /** In memory. The next flush starts its upload. */
  AWAITING_RETRY,
  /** In memory, and being written to the journal. */
  APPENDING,
  /** Durable in the journal, and queued for its upload or being uploaded. */
  JOURNALED,
  /** Like {@link #JOURNALED}, after a failed upload. */
  RETRYING_FROM_JOURNAL,
  /** In the bucket, inline or superseded, so that a commit may take it or has taken it. */
  READY,
  COMMITTED,
  /** Lost after a failure, or replaced by the same data under a new id. Its object stays. */
  DROPPED,
  /** Its file was removed or truncated to zero. */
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
