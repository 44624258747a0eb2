package io.curvefs.client.warmup;

import io.curvefs.client.control.warmup.WarmupJobStatus;
import org.jspecify.annotations.Nullable;

/**
 * The persistent state of a warmup job, which survives the mount process.
 *
 * @param origin the inode whose xattr started the job, or 0 if a command started it
 * @param owner null for a job of release 0.4 or earlier
 */
record SavedWarmupJob(WarmupJobStatus status, long origin, @Nullable WarmupOwner owner) {
  /** Returns the job's user. A job without an owner checks no permissions, and belongs to root. */
  WarmupOwner user() {
    return owner == null ? WarmupOwner.ROOT : owner;
  }
}
