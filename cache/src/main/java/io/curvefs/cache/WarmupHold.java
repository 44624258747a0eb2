package io.curvefs.cache;

/**
 * Protects a warmed block from eviction.
 *
 * @param job id of the warmup job, 1 or more and unique within the process; the block is not
 *     evicted until {@link WarmupCacheAccess#release} is called for this job
 * @param pinned whether the block also outlives the job and restarts, until it is evicted
 *     explicitly
 */
public record WarmupHold(int job, boolean pinned) {
  public WarmupHold {
    if (job < 1) {
      throw new IllegalArgumentException("not a warmup job: " + job);
    }
  }
}
