package io.curvefs.cache.tier;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Keeps the blocks of a large save out of the disk cache while caching them would slow the save:
 * when CPU time is short, or the disk falls behind. A save is a run of full blocks without a pause.
 * Its beginning and all smaller blocks are always admitted. Thread-safe.
 */
public final class SaveAdmission {
  static final int SAVE_BLOCKS_MIN = 8;
  static final Duration PAUSE = Duration.ofMillis(500);

  /** More than a burst of completed uploads leaves in the queue of a disk that keeps up. */
  static final long QUEUED_BYTES_MAX = 128L << 20;

  /** How long a shortage counts, so that a slow disk is idle for most of the save. */
  static final Duration BACKOFF = Duration.ofSeconds(2);

  private final BooleanSupplier isCpuShort;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private long runBlocks;

  @GuardedBy("this")
  private long lastBlockNanos;

  @GuardedBy("this")
  private long resumeNanos;

  public SaveAdmission(BooleanSupplier isCpuShort, LongSupplier nanoTime) {
    this.isCpuShort = isCpuShort;
    this.nanoTime = nanoTime;
  }

  /**
   * Records a written block, and returns whether to cache it.
   *
   * @param queuedBytes what already waits for the block's disk
   */
  synchronized boolean admits(SliceBlockId id, long queuedBytes) {
    if (id.length() < SliceBlockId.BYTES_MAX) {
      return true;
    }
    long now = nanoTime.getAsLong();
    if (runBlocks == 0 || now - lastBlockNanos >= PAUSE.toNanos()) {
      runBlocks = 0;
      resumeNanos = now;
    }
    lastBlockNanos = now;
    if (isCpuShort.getAsBoolean() || queuedBytes > QUEUED_BYTES_MAX) {
      resumeNanos = now + BACKOFF.toNanos();
    }
    return ++runBlocks <= SAVE_BLOCKS_MIN || now - resumeNanos >= 0;
  }
}
