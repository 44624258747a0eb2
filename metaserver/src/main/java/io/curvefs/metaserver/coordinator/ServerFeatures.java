package io.curvefs.metaserver.coordinator;

/** What metaservers understand, as {@code ServerInfo.features} has it: one number that grows. */
public final class ServerFeatures {
  /** Replicas understand {@code Mutation.era} and {@code OpenSession.id_min}. */
  public static final int ERAS = 1;

  /** Raft knows servers by names, so that they can join, be removed and move. */
  public static final int NAMES = 1;

  /** Leaders of groups are told what to do, and the coordinator's log may pause balancing. */
  public static final int BALANCE = 1;

  /** Replicas move between servers. */
  public static final int MOVES = 2;

  /** The cluster cares for its replicas by itself, and empties servers that are to go. */
  public static final int CARE = 3;

  /** Leaders of groups understand {@code MutateRequest.attributes}. */
  public static final int ATTRIBUTES_WITH_COMMITS = 4;

  /** Leaders take leases back before they change what they are for. */
  public static final int LEASES = 5;

  /** Replicas keep locks, ACLs, quotas, promised space and shared objects. */
  public static final int ONE_HOST = 6;

  /** Servers take a key, and then demand tokens. */
  public static final int TOKENS = 7;

  /** Replicas keep the replies and locks of an expired session for its mount to recover. */
  public static final int SESSION_RECOVERY = 8;

  /** Replicas check {@code PutCacheCluster.based_on}. */
  public static final int CACHE_CLUSTER_VERSIONS = 9;

  /** Those of this version. */
  public static final int OURS = CACHE_CLUSTER_VERSIONS;

  private ServerFeatures() {}
}
