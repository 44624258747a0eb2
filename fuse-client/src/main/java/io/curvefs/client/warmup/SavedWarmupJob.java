package io.curvefs.client.warmup;

/**
 * The persistent state of a warmup job, which survives the mount process.
 *
 * @param origin the inode whose xattr started the job, or 0 if a command started it
 */
record SavedWarmupJob(WarmupJobStatus status, long origin) {}
