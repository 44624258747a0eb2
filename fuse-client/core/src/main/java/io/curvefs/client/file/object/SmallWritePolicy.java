package io.curvefs.client.file.object;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Decides for a mount whether a small flush sends its data in its commit or uploads it.
 * Thread-safe.
 */
public final class SmallWritePolicy {
  /**
   * The maximum number of concurrent small flushes that send their data inline. With more, the PUTs
   * overlap well enough to hide their latency, and the data is probably a dataset. Flushes that
   * upload are counted too, so a program that writes many files in parallel keeps uploading.
   */
  static final int PARALLEL_FLUSHES_MAX = 8;

  private final BooleanSupplier active;

  @GuardedBy("this")
  private final DirtyDataRetryPolicy backoff;

  @GuardedBy("this")
  private int flushes;

  private final LongAdder acceptedBytes = new LongAdder();
  private final LongAdder accepted = new LongAdder();
  private final LongAdder declined = new LongAdder();
  private final LongAdder parallel = new LongAdder();

  /**
   * Creates the policy.
   *
   * @param active whether the file system currently allows inline blocks
   */
  public SmallWritePolicy(BooleanSupplier active, LongSupplier nanoTime) {
    this.active = active;
    this.backoff = new DirtyDataRetryPolicy(nanoTime);
  }

  boolean isActive() {
    return active.getAsBoolean();
  }

  /**
   * Whether the periodic flush of a log may be inline. Such flushes are not counted, because those
   * of all logs start at the same moment.
   */
  synchronized boolean acceptsLogs() {
    return isActive() && !backoff.isPaused();
  }

  /** Starts a small flush, and returns whether it may be inline. {@link #endFlush} must follow. */
  synchronized boolean beginFlush() {
    if (++flushes > PARALLEL_FLUSHES_MAX) {
      parallel.increment();
      return false;
    }
    if (backoff.isPaused()) {
      declined.increment();
      return false;
    }
    return true;
  }

  synchronized void endFlush() {
    flushes--;
  }

  synchronized void onAccepted(long bytes) {
    accepted.increment();
    acceptedBytes.add(bytes);
    if (backoff.isDue()) {
      backoff.reset();
    }
  }

  synchronized void onDeclined() {
    declined.increment();
    backoff.failed();
  }

  /** Returns the number of commits and merges that carried their data. */
  public long accepted() {
    return accepted.sum();
  }

  public long acceptedBytes() {
    return acceptedBytes.sum();
  }

  /** Returns the number of small flushes that uploaded because of a decline or its backoff. */
  public long declined() {
    return declined.sum();
  }

  /** Returns the number of small flushes that uploaded because too many ran at once. */
  public long parallel() {
    return parallel.sum();
  }
}
