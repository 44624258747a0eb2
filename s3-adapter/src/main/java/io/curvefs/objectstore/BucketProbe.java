package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.runtime.time.Scheduler;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.random.RandomGenerator;

/** Verifies that a bucket allows writes, reads and deletes before it is put to use. */
public final class BucketProbe {

  private static final int PROBE_BYTES = 4096;

  /** A store may list a new object only after a while. The pauses add up to about 5 s. */
  private static final int LISTINGS_MAX = 8;

  private static final Duration FIRST_PAUSE = Duration.ofMillis(40);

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
    requireListed(key, findNew(store, key, Scheduler.SYSTEM).isPresent());
  }

  /** Like {@link ObjectStore#find}, but waits for a listing that lags. */
  public static Optional<ObjectListPage.ListedObject> findNew(
      ObjectStore store, String key, Scheduler scheduler) throws ObjectStoreException {
    Optional<ObjectListPage.ListedObject> found = store.find(key);
    for (int pauses = 0; found.isEmpty() && pauses < LISTINGS_MAX - 1; pauses++) {
      scheduler.pause(FIRST_PAUSE.multipliedBy(1L << pauses));
      found = store.find(key);
    }
    return found;
  }

  /** Reads the store's clock by writing, listing and deleting an object under the prefix. */
  public static Instant storeTime(ObjectStore store, String prefix, Scheduler scheduler)
      throws ObjectStoreException {
    RandomGenerator random = scheduler.random();
    String key = prefix + "probe-" + new UUID(random.nextLong(), random.nextLong());
    store.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    Optional<ObjectListPage.ListedObject> listed = findNew(store, key, scheduler);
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

  /** Returns whether the second store at once has an object that is written to the first. */
  public static boolean showsWrites(ObjectStore first, ObjectStore second, String prefix)
      throws ObjectStoreException {
    String key = prefix + "probe-" + UUID.randomUUID();
    first.putAndWait(key, List.of(ByteBuffer.allocate(1)));
    try {
      // A listing may lag, but unlike the read, it fails if the keys or the bucket are wrong.
      return second.find(key).isPresent()
          || second.tryGet(key, 1, 0, 1, List.of(ByteBuffer.allocate(1)));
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
