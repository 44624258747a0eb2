package io.curvefs.metaserver.coordinator.table;

/**
 * Metaserver feature levels, as reported in {@code ServerInfo.features}. Each level includes all
 * lower ones.
 */
public final class ServerFeatures {
  /** Replicas understand {@code Mutation.version_epoch} and {@code OpenSession.id_min}. */
  public static final int VERSION_EPOCHS = 1;

  /** Raft identifies servers by name, so servers can join, be removed and change address. */
  public static final int RAFT_PEER_NAMES = 1;

  /**
   * Group leaders accept commands from the coordinator, and the coordinator's log may pause
   * balancing.
   */
  public static final int BALANCE = 1;

  /** Replicas move between servers. */
  public static final int MOVES = 2;

  /** The cluster maintains its replicas automatically and drains servers that are being removed. */
  public static final int REPLICA_MAINTENANCE = 3;

  /** Leaders of groups understand {@code MutateRequest.attributes}. */
  public static final int ATTRIBUTES_WITH_COMMITS = 4;

  /** Leaders recall leases before they change the leased metadata. */
  public static final int LEASES = 5;

  /** Replicas store locks, ACLs, quotas, preallocated space and shared objects. */
  public static final int LOCKS_ACLS_QUOTAS = 6;

  /** Servers accept a cluster key and then require tokens. */
  public static final int TOKENS = 7;

  /** Replicas keep the replies and locks of an expired session for its mount to recover. */
  public static final int SESSION_RECOVERY = 8;

  /** Replicas check {@code PutCacheCluster.based_on}. */
  public static final int CACHE_CLUSTER_VERSIONS = 9;

  /** Servers understand the batched requests of tree commands, and their effects. */
  public static final int BATCHES = 10;

  /** Replicas store import sources and imported files. */
  public static final int IMPORTS = 11;

  /** Servers support the features of format version 6; see {@link FormatVersionGate}. */
  public static final int FORMAT_6 = 12;

  /** Leaders delay the removal of a name for as long as another mount's kernel may cache it. */
  public static final int KERNEL_NAMES = 13;

  /** Servers understand the requests that keep the cost for each mount constant in a large job. */
  public static final int FLEET = 14;

  /** Servers support the features of format version 7; see {@link FormatVersionGate}. */
  public static final int FORMAT_7 = 15;

  /** Servers support the features of format version 8; see {@link FormatVersionGate}. */
  public static final int FORMAT_8 = 16;

  /** Servers support the features of format version 9; see {@link FormatVersionGate}. */
  public static final int FORMAT_9 = 17;

  /** Servers support the features of format version 10; see {@link FormatVersionGate}. */
  public static final int FORMAT_10 = 18;

  /** Replicas keep one step for a mark with {@code PendingWrite.appended}. */
  public static final int APPENDED_MARKS = 19;

  /** Servers support the features of format version 11; see {@link FormatVersionGate}. */
  public static final int FORMAT_11 = 20;

  /** Servers support the features of format version 12; see {@link FormatVersionGate}. */
  public static final int FORMAT_12 = 21;

  /** The feature level of this version. */
  public static final int CURRENT = FORMAT_12;

  private ServerFeatures() {}
}
