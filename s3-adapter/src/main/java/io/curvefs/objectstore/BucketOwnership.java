package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectListPage.ListedObject;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Records in a bucket which clusters use a file system, and which have lost it to a recovery. Only
 * the keys and the modification times of these objects have a meaning:
 *
 * <pre>
 * &lt;uuid&gt;/clusters/&lt;cluster&gt;.heartbeat   rewritten periodically by that cluster
 * &lt;uuid&gt;/clusters/&lt;cluster&gt;.revoked     that cluster must not change the bucket any more
 * </pre>
 *
 * Thread-safe. Calls block and can be retried.
 *
 * @param cluster the UUID of the cluster for which the caller acts
 */
public record BucketOwnership(ObjectStore store, String fsUuid, String cluster) {
  public static final Duration HEARTBEAT_INTERVAL = Duration.ofSeconds(30);

  /** How long a cluster may start deletions after it has found that it is not revoked. */
  public static final Duration LEASE = Duration.ofSeconds(5);

  private static final String HEARTBEAT = ".heartbeat";
  private static final String REVOKED = ".revoked";

  /** A cluster's standing in the bucket. */
  public enum Status {
    /** No cluster has written a heartbeat, so the bucket has no backup to recover from. */
    UNTRACKED,
    OWNER,
    REVOKED
  }

  /**
   * A cluster's latest heartbeat.
   *
   * @param time by the store's clock
   */
  public record ClusterHeartbeat(String cluster, Instant time) {}

  public Status status() throws ObjectStoreException {
    Map<String, Instant> objects = list();
    if (objects.containsKey(cluster + REVOKED)) {
      return Status.REVOKED;
    }
    return objects.isEmpty() ? Status.UNTRACKED : Status.OWNER;
  }

  public void requireNotRevoked() throws ObjectStoreException {
    if (status() == Status.REVOKED) {
      throw new ObjectStoreException(
          ObjectStoreException.Kind.REJECTED,
          "another cluster has recovered the file system (%s): use it there"
              .formatted(prefix() + cluster + REVOKED));
    }
  }

  /** Writes a heartbeat, or fails if this cluster is revoked. */
  public void renew() throws ObjectStoreException {
    requireNotRevoked();
    writeHeartbeat();
  }

  public void writeHeartbeat() throws ObjectStoreException {
    put(cluster + HEARTBEAT);
  }

  /** Returns the heartbeats of the other clusters that are not revoked, newest first. */
  public List<ClusterHeartbeat> otherOwners() throws ObjectStoreException {
    Map<String, Instant> objects = list();
    return objects.entrySet().stream()
        .filter(object -> object.getKey().endsWith(HEARTBEAT))
        .map(
            object ->
                new ClusterHeartbeat(object.getKey().replace(HEARTBEAT, ""), object.getValue()))
        .filter(
            other ->
                !other.cluster.equals(cluster) && !objects.containsKey(other.cluster + REVOKED))
        .sorted(Comparator.comparing(ClusterHeartbeat::time).reversed())
        .toList();
  }

  /** Makes this cluster an owner, even if it was revoked. */
  public void register() throws ObjectStoreException {
    if (status() == Status.REVOKED) {
      store.delete(List.of(prefix() + cluster + REVOKED));
    }
    writeHeartbeat();
  }

  /**
   * Makes this cluster the only owner. It registers before it lists, so of two clusters that take
   * over concurrently, at least one is revoked.
   *
   * @return whether another cluster was revoked
   */
  public boolean takeOver() throws ObjectStoreException {
    register();
    List<ClusterHeartbeat> others = otherOwners();
    for (ClusterHeartbeat other : others) {
      put(other.cluster + REVOKED);
    }
    return !others.isEmpty();
  }

  private Map<String, Instant> list() throws ObjectStoreException {
    String prefix = prefix();
    return store.listAll(prefix).stream()
        .collect(
            Collectors.toMap(
                object -> object.key().substring(prefix.length()), ListedObject::modified));
  }

  private void put(String name) throws ObjectStoreException {
    store.putAndWait(prefix() + name, List.of(ByteBuffer.allocate(1)));
  }

  private String prefix() {
    return ObjectKeys.prefix(fsUuid) + "clusters/";
  }
}
