package io.curvefs.client.control.warmup;

import java.util.List;

/**
 * A snapshot of a warmup job. Its counters may be read at slightly different times.
 *
 * @param createdSeconds the submission time, in seconds since the epoch
 * @param endedSeconds the end time, or 0 if the job has not ended
 * @param runningMillis the time spent transferring blocks since the mount started or the job
 *     resumed
 * @param filesTotal the number of files in the tree, counted before the transfer started
 * @param bytesTotal the total size of those files
 * @param filesCached the number of files cached or, for a check or eviction, examined
 * @param bytesDone the size of the blocks that are now in their target tiers
 * @param bytesMoved the bytes that had to be transferred
 * @param message why the job was rejected or failed, what it is waiting for, or its warnings;
 *     otherwise empty
 * @param tiers the per-tier results; a warmup has them once it is done, unless it is ordered
 */
public record WarmupJobStatus(
    int id,
    WarmupJobRequest request,
    WarmupJobState state,
    long createdSeconds,
    long endedSeconds,
    long runningMillis,
    long filesTotal,
    long bytesTotal,
    long filesCached,
    long bytesDone,
    long bytesMoved,
    long filesFailed,
    long filesSkipped,
    String message,
    List<WarmupTierUsage> tiers) {
  public WarmupJobStatus {
    tiers = List.copyOf(tiers);
  }

  public WarmupJobStatus withRequest(WarmupJobRequest other) {
    return new WarmupJobStatus(
        id,
        other,
        state,
        createdSeconds,
        endedSeconds,
        runningMillis,
        filesTotal,
        bytesTotal,
        filesCached,
        bytesDone,
        bytesMoved,
        filesFailed,
        filesSkipped,
        message,
        tiers);
  }

  /** Whether the job has pinned anything. */
  public boolean pins() {
    return request.pin() && bytesDone > 0;
  }

  /** Returns the number of files whose outcome is known. */
  public long filesEnded() {
    return filesCached + filesFailed + filesSkipped;
  }

  /** Returns the number of finished files, capped at the total, which counts only regular files. */
  public long filesEndedOfTotal() {
    return Math.min(filesTotal, filesEnded());
  }
}
