package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectStoreException.Kind;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.random.RandomGenerator;

/** Verifies that a bucket allows writes, reads and deletes before it is put to use. */
public final class BucketProbe {

  private static final int PROBE_BYTES = 4096;

  private BucketProbe() {}

  /**
   * Writes a small object under the prefix, reads it back whole and in part, lists it and deletes
   * it.
   *
   * @param prefix empty, or ending in a slash
   * @throws ObjectStoreException if a step fails; its one-line message names the fix
   */
  public static void check(ObjectStore store, String prefix) throws ObjectStoreException {
    String key = prefix + "probe-" + UUID.randomUUID();
    byte[] content = new byte[PROBE_BYTES];
    new Random().nextBytes(content);
    store.putAndWait(key, List.of(ByteBuffer.wrap(content)));
    try {
      verify(store, key, content);
    } catch (ObjectStoreException e) {
      try {
        store.delete(List.of(key));
      } catch (ObjectStoreException second) {
        e.addSuppressed(second);
      }
      throw e;
    }
    store.delete(List.of(key));
  }

  private static void verify(ObjectStore store, String key, byte[] content)
      throws ObjectStoreException {
    requireSame(store, key, content, 0, PROBE_BYTES);
    requireSame(store, key, content, 100, 1000);
    requireListed(key, store.find(key).isPresent());
  }

  /** Reads the store's clock by writing, listing and deleting an object under the prefix. */
  public static Instant storeTime(ObjectStore store, String prefix, RandomGenerator random)
      throws ObjectStoreException {
    String key = prefix + "probe-" + new UUID(random.nextLong(), random.nextLong());
    store.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    Optional<ObjectListPage.ListedObject> listed = store.find(key);
    store.delete(List.of(key));
    requireListed(key, listed.isPresent());
    return listed.orElseThrow().modified();
  }

  /**
   * Returns whether two stores are one bucket. Replication can be synchronous, so it tests both
   * directions.
   */
  public static boolean isSameBucket(ObjectStore first, ObjectStore second, String prefix)
      throws ObjectStoreException {
    return showsWrites(second, first, prefix) && showsWrites(first, second, prefix);
  }

  /** Returns whether the second store at once lists an object that is written to the first. */
  public static boolean showsWrites(ObjectStore first, ObjectStore second, String prefix)
      throws ObjectStoreException {
    String key = prefix + "probe-" + UUID.randomUUID();
    first.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    try {
      return second.find(key).isPresent();
    } finally {
      first.delete(List.of(key));
    }
  }

  private static void requireListed(String key, boolean isListed) throws ObjectStoreException {
    if (!isListed) {
      throw new ObjectStoreException(
          Kind.REJECTED,
          "object '"
              + key
              + "' was written but is not listed: use a store with consistent listing");
    }
  }

  private static void requireSame(
      ObjectStore store, String key, byte[] content, int offset, int length)
      throws ObjectStoreException {
    byte[] found = new byte[length];
    store.get(key, PROBE_BYTES, offset, length, List.of(ByteBuffer.wrap(found)));
    if (!ByteBuffer.wrap(content, offset, found.length).equals(ByteBuffer.wrap(found))) {
      throw new ObjectStoreException(
          Kind.CORRUPT,
          "object '" + key + "' reads back different from what was written: do not use this store");
    }
  }
}
