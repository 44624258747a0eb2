package io.curvefs.metaserver.balance;

/**
 * The load of one partition, which is the smallest unit that a split can separate.
 *
 * @param operationsPerSecond the requests for its files, averaged like those of a group
 */
public record PartitionLoad(PartitionKey key, long inodes, double operationsPerSecond) {}
