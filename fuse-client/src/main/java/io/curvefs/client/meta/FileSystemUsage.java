package io.curvefs.client.meta;

/**
 * The usage and limits of the file system.
 *
 * @param bytes bytes used by files; on volumes, all space that is not free, including reserved and
 *     quarantined blocks
 * @param bytesMax the volume capacity or quota; 0 if unlimited
 * @param inodesMax the inode quota; 0 if unlimited
 */
public record FileSystemUsage(long bytes, long inodes, long bytesMax, long inodesMax) {}
