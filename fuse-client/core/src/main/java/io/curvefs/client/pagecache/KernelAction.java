package io.curvefs.client.pagecache;

import java.util.List;

/**
 * What the mount must do after an event of a {@link KernelFileState}. {@link KernelActionExecutor}
 * performs the actions of a list in order. An action succeeds unless its comment says otherwise.
 */
sealed interface KernelAction {
  /** The actions without arguments. */
  enum Step implements KernelAction {
    INVALIDATE_ATTRIBUTES,

    /** Queues a drop of all pages, and does not wait for it. */
    START_DROP,

    /** Waits for the queued drops. Fails after a {@link BriefWait}. */
    AWAIT_DROPS,

    /** Tells {@link MappedWriteCommitter} that the reply will make the kernel drop all pages. */
    EXPECT_INVALIDATION,

    /** Starts {@link Kernel#resetLength}. Fails if a reset is already in progress. */
    START_RESET,

    /**
     * Waits for a reset in progress. Fails after a {@link BriefWait}, because the reset needs
     * kernel locks that the waiting request may be holding.
     */
    AWAIT_RESET,

    /** Takes {@link CachedFile#notifying}. */
    LOCK,

    /** Like {@link #LOCK}, but fails instead of waiting. */
    TRY_LOCK,

    /** Like {@link #LOCK}, but fails after a {@link BriefWait}. */
    LOCK_BRIEFLY,

    /** Releases the lock if it was taken. */
    UNLOCK,

    /** The usual reply must not be sent. The event says what replaces it. */
    REFUSE
  }

  /** See {@link Kernel#dropPages}. */
  record DropPages(long from, long to) implements KernelAction {
    DropPages(long from) {
      this(from, Long.MAX_VALUE);
    }
  }

  /** See {@link Kernel#raiseLength}. */
  record RaiseLength(long length) implements KernelAction {}

  /** Fails if {@link Kernel#tryRaiseLength} does. */
  record TryRaiseLength(long length) implements KernelAction {}

  /** Actions that may wait for other requests; see {@link Kernel#runIdle}. */
  record Idle(List<KernelAction> actions) implements KernelAction {}

  /** Continues with a decision that depends on the state after the preceding actions. */
  record Then(FollowUp next) implements KernelAction {}

  /** Performs an action, and continues according to its result. */
  record Attempt(KernelAction action, FollowUp onSuccess, FollowUp onFailure)
      implements KernelAction {}

  /** The event that an action has ended. Other events of the file may have come in between. */
  @FunctionalInterface
  interface FollowUp {
    List<KernelAction> apply();
  }

  /**
   * Like {@link DropPages}, but lets that continue in the background after a {@link BriefWait}.
   *
   * @param mayHoldLock whether the request itself may block the drop, and so waits even less
   */
  record DropPagesBriefly(long from, long to, boolean mayHoldLock) implements KernelAction {}

  /** Drops the pages from an offset on, but lets that continue in the background if it is slow. */
  record DropPagesShortly(long from) implements KernelAction {}
}
