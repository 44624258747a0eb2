package io.curvefs.metaserver.balance;

/** Identifies a partition within the cluster. */
public record PartitionKey(int fileSystem, int partition) {}
