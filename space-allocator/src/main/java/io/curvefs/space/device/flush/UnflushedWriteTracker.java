package io.curvefs.space.device.flush;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Tracks whether acknowledged writes are still unflushed, to detect when a server may have lost
 * them. Thread-safe.
 *
 * <p>A generation is the period between two possible losses. A write is accepted only if no loss
 * occurred while it was in flight, because it is otherwise unknown whether the loss affected it.
 */
public final class UnflushedWriteTracker {
  @GuardedBy("this")
  private long generation;

  @GuardedBy("this")
  private long epoch;

  @GuardedBy("this")
  private boolean unflushed;

  @GuardedBy("this")
  private boolean beingFlushed;

  /** Set if the epoch has increased and no flush has reported that as a failure yet. */
  @GuardedBy("this")
  private boolean unreported;

  /** Returns the current generation. Must be read before a write starts. */
  public synchronized long generation() {
    return generation;
  }

  /**
   * Records an acknowledged write.
   *
   * @param begun the generation in which the write started
   * @return false if it must be retried because a loss occurred in the meantime
   */
  public synchronized boolean recordWrite(long begun) {
    if (begun != generation) {
      return false;
    }
    unflushed = true;
    return true;
  }

  /**
   * Records the start of a flush, which covers all writes so far. Only one flush may run at a time.
   */
  public synchronized void flushBegins() {
    beingFlushed |= unflushed;
    unflushed = false;
  }

  /**
   * Records a successful flush.
   *
   * @return false if earlier writes may have been lost; each loss is reported once
   */
  public synchronized boolean flushed() {
    beingFlushed = false;
    boolean intact = !unreported;
    unreported = false;
    return intact;
  }

  /**
   * Records a failed flush. The writes that it covered may be lost, even if no other loss occurred.
   */
  public synchronized void flushFailed() {
    generation++;
    epoch++;
    beingFlushed = false;
    unflushed = false;
    unreported = false;
  }

  /** Records that a server may have lost its unflushed writes. */
  public synchronized void recordLoss() {
    generation++;
    if (unflushed || beingFlushed) {
      epoch++;
      unflushed = false;
      beingFlushed = false;
      unreported = true;
    }
  }

  /** Returns a counter that increases whenever acknowledged writes may have been lost. */
  public synchronized long epoch() {
    return epoch;
  }
}
