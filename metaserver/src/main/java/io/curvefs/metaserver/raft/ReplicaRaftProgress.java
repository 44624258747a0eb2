package io.curvefs.metaserver.raft;

/**
 * The Raft progress of one replica.
 *
 * @param leads whether it is the leader
 * @param term the latest term in which it led or followed, or 0 before the first
 * @param lastIndex the last index of its log
 * @param committedIndex the highest index that it knows a majority has stored
 * @param appliedIndex the highest index applied to its store
 */
public record ReplicaRaftProgress(
    boolean leads, long term, long lastIndex, long committedIndex, long appliedIndex) {}
