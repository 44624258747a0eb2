package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectListPage.ListedObject;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records in a bucket which clusters use a file system, and which have lost it to a recovery. The
 * content of a heartbeat belongs to its cluster. Otherwise only the keys and the modification times
 * of these objects have a meaning:
 *
 * <pre>
 * &lt;uuid&gt;/clusters/&lt;cluster&gt;.heartbeat       written by earlier releases, and only read
 * &lt;uuid&gt;/clusters/&lt;cluster&gt;.&lt;n&gt;.heartbeat   rewritten periodically by that cluster
 * &lt;uuid&gt;/clusters/&lt;cluster&gt;.revoked       that cluster must not change the bucket any more
 * </pre>
 *
 * The number {@code n} grows every hour, because stores limit the versions of one key. It is the
 * store's time in seconds when the key was chosen, or the previous number plus one.
 *
 * <p>Thread-safe. Calls block and can be retried.
 *
 * @param cluster the UUID of the cluster for which the caller acts
 */
public record BucketOwnership(ObjectStore store, String fsUuid, String cluster) {
  public static final Duration HEARTBEAT_INTERVAL = Duration.ofSeconds(30);

  /** How long a cluster may start deletions after it has found that it is not revoked. */
  public static final Duration LEASE = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(BucketOwnership.class);
  private static final String HEARTBEAT = ".heartbeat";
  private static final String REVOKED = ".revoked";
  private static final Pattern HEARTBEAT_NAME =
      Pattern.compile("([^.]+)(?:[.]([0-9]{1,18}))?[.]heartbeat");
  private static final long KEY_SECONDS = 3600;

  /** A heartbeat that is replaced between its listing and the read looks missing or corrupt. */
  private static final int READ_ATTEMPTS = 2;

  private static final Set<ObjectStoreException.Kind> UNREADABLE =
      Set.of(
          ObjectStoreException.Kind.NOT_FOUND,
          ObjectStoreException.Kind.CORRUPT,
          ObjectStoreException.Kind.ARCHIVED,
          ObjectStoreException.Kind.ACCESS_DENIED);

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
    if (isRevoked(objects.containsKey(cluster + REVOKED))) {
      return Status.REVOKED;
    }
    return objects.isEmpty() ? Status.UNTRACKED : Status.OWNER;
  }

  /**
   * Reads the revocation by its key, because a listing may lag in both directions. The listing
   * decides only if the object cannot be read.
   */
  private boolean isRevoked(boolean isListed) throws ObjectStoreException {
    String key = prefix() + cluster + REVOKED;
    List<ByteBuffer> content = List.of(ByteBuffer.allocate(1));
    if (!isListed) {
      return store.tryGet(key, 1, 0, 1, content);
    }
    try {
      store.get(key, 1, 0, 1, content);
      return true;
    } catch (ObjectStoreException e) {
      if (!UNREADABLE.contains(e.kind())) {
        throw e;
      }
      return e.kind() != ObjectStoreException.Kind.NOT_FOUND;
    }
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

  /** Writes a heartbeat whose content is a zero byte. */
  public void writeHeartbeat() throws ObjectStoreException {
    writeHeartbeat(ByteBuffer.allocate(1));
  }

  public void writeHeartbeat(ByteBuffer content) throws ObjectStoreException {
    NavigableMap<Long, ListedObject> own = ownHeartbeats();
    Map.Entry<Long, ListedObject> current = own.lastEntry();
    if (current == null) {
      put(numbered(0), content);
      return;
    }
    long written = current.getValue().modified().getEpochSecond();
    if (written - current.getKey() >= KEY_SECONDS || !tryPut(numbered(current.getKey()), content)) {
      put(numbered(Math.max(written, current.getKey() + 1)), content);
      // Only lower numbers are deleted, so concurrent writers leave the highest key in place.
      tryDelete(own.keySet().stream().map(number -> prefix() + numbered(number)).toList());
    }
  }

  /**
   * Returns the content of this cluster's latest heartbeat. It is empty if there is none, or if the
   * store will never return it.
   */
  public ByteBuffer readHeartbeat() throws ObjectStoreException {
    for (int attempt = 1; ; attempt++) {
      Map.Entry<Long, ListedObject> current = ownHeartbeats().lastEntry();
      if (current == null || current.getValue().bytes() <= 1) {
        return ByteBuffer.allocate(0);
      }
      try {
        int bytes = Math.toIntExact(current.getValue().bytes());
        ByteBuffer content = ByteBuffer.allocate(bytes);
        store.get(current.getValue().key(), bytes, 0, bytes, List.of(content));
        return content;
      } catch (ObjectStoreException e) {
        if (!UNREADABLE.contains(e.kind())) {
          throw e;
        }
        if (attempt == READ_ATTEMPTS) {
          log.warn("the last heartbeat in the bucket is ignored: {}", e.getMessage());
          return ByteBuffer.allocate(0);
        }
      }
    }
  }

  private NavigableMap<Long, ListedObject> ownHeartbeats() throws ObjectStoreException {
    NavigableMap<Long, ListedObject> own = new TreeMap<>();
    for (ListedObject object : store.listAll(prefix())) {
      Matcher parts = HEARTBEAT_NAME.matcher(object.key().substring(prefix().length()));
      if (parts.matches() && parts.group(1).equals(cluster) && parts.group(2) != null) {
        own.put(Long.parseLong(parts.group(2)), object);
      }
    }
    return own;
  }

  private String numbered(long number) {
    return cluster + "." + number + HEARTBEAT;
  }

  /** Returns false if the store rejects the key, as it does at its limit of versions. */
  private boolean tryPut(String name, ByteBuffer content) throws ObjectStoreException {
    try {
      put(name, content);
      return true;
    } catch (ObjectStoreException e) {
      if (e.kind() != ObjectStoreException.Kind.REJECTED) {
        throw e;
      }
      return false;
    }
  }

  private void tryDelete(List<String> keys) {
    try {
      store.delete(keys);
    } catch (ObjectStoreException e) {
      log.debug("old heartbeats stay until the key changes again: {}", e.getMessage());
    }
  }

  /** Returns the heartbeats of the other clusters that are not revoked, newest first. */
  public List<ClusterHeartbeat> otherOwners() throws ObjectStoreException {
    Map<String, Instant> objects = list();
    Map<String, Instant> latest = new TreeMap<>();
    objects.forEach(
        (name, modified) -> {
          Matcher parts = HEARTBEAT_NAME.matcher(name);
          if (parts.matches()) {
            latest.merge(parts.group(1), modified, BinaryOperator.maxBy(Instant::compareTo));
          }
        });
    return latest.entrySet().stream()
        .map(object -> new ClusterHeartbeat(object.getKey(), object.getValue()))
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
      put(other.cluster + REVOKED, ByteBuffer.allocate(1));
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

  private void put(String name, ByteBuffer content) throws ObjectStoreException {
    store.putAndWait(prefix() + name, List.of(content));
  }

  private String prefix() {
    return ObjectKeys.prefix(fsUuid) + "clusters/";
  }
}
