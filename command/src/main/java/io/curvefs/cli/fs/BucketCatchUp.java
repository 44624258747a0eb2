package io.curvefs.cli.fs;

import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Completes a copy of a bucket after a file system has switched to it. Mounts and metaservers write
 * to the old bucket until the switch, so a copy that was made before can lack blocks.
 */
final class BucketCatchUp {
  private static final S3ConnectionLimits PROBE =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(4));

  private static final int PAGE = 1000;

  private BucketCatchUp() {}

  /** Copies the missing blocks, unless both locations are addresses of one bucket. */
  static void run(String name, String uuid, ObjectStoreConfig before, ObjectStoreConfig after)
      throws IOException {
    if (before.getBucket().equals(after.getBucket())
        && before.getEndpoint().equals(after.getEndpoint())) {
      return;
    }
    S3Location from = S3Location.of(before);
    S3Location to = S3Location.of(after);
    String advice =
        "copy the missing objects under %s from %s/%s, and run 'curvefs fsck %s'"
            .formatted(ObjectKeys.data(uuid), from.display(), from.bucket(), name);
    try (ObjectStore old = S3ObjectStore.open(from, S3ConnectionLimits.DEFAULTS);
        ObjectStore current = S3ObjectStore.open(to, S3ConnectionLimits.DEFAULTS)) {
      try {
        if (isSameBucket(uuid, from, current)) {
          return;
        }
      } catch (ObjectStoreException e) { // the old store may have been replaced because it failed
        System.err.printf(
            "curvefs: warning: cannot compare the old and the new location (%s); if it is a copy, %s%n",
            e.getMessage(), advice);
        return;
      }
      System.out.println("completing the copy; if this is interrupted, " + advice);
      System.out.println("blocks copied: " + copyMissing(ObjectKeys.data(uuid), old, current));
    } catch (ObjectStoreException e) {
      throw new IOException("cannot complete the copy (" + e.getMessage() + "); " + advice, e);
    }
  }

  private static boolean isSameBucket(String uuid, S3Location from, ObjectStore current)
      throws ObjectStoreException {
    String key = ObjectKeys.prefix(uuid) + "probe-" + UUID.randomUUID();
    try (ObjectStore old = S3ObjectStore.open(from, PROBE)) {
      current.putAndWait(key, List.of(ByteBuffer.allocate(1)));
      try {
        return old.find(key).isPresent();
      } finally {
        current.delete(List.of(key));
      }
    }
  }

  /** Merges the two listings, which are in key order, and returns the number of copied objects. */
  private static long copyMissing(String prefix, ObjectStore old, ObjectStore current)
      throws ObjectStoreException {
    Listing wanted = new Listing(old, prefix);
    Listing present = new Listing(current, prefix);
    long compared = 0;
    long copied = 0;
    try (ProgressLine progress = new ProgressLine()) {
      ListedObject found = present.next();
      for (ListedObject object = wanted.next(); object != null; object = wanted.next()) {
        while (found != null && found.key().compareTo(object.key()) < 0) {
          found = present.next();
        }
        if ((found == null || !found.key().equals(object.key()))
            && ObjectKeys.parseBlock(object.key()).isPresent()
            && copy(object, old, current)) {
          copied++;
        }
        progress.show("compared " + ++compared + " objects, copied " + copied);
      }
    }
    return copied;
  }

  /** Returns false if the object was garbage, and has been deleted since it was listed. */
  private static boolean copy(ListedObject object, ObjectStore old, ObjectStore current)
      throws ObjectStoreException {
    int length = Math.toIntExact(object.bytes());
    List<ByteBuffer> content = List.of(ByteBuffer.allocate(length));
    try {
      old.get(object.key(), length, 0, length, content);
    } catch (ObjectStoreException e) {
      if (e.kind() == ObjectStoreException.Kind.NOT_FOUND) {
        return false;
      }
      throw e;
    }
    current.putAndWait(object.key(), content);
    return true;
  }

  private static final class Listing {
    private final ObjectStore store;
    private final String prefix;
    private ObjectListPage page;
    private Iterator<ListedObject> objects;

    Listing(ObjectStore store, String prefix) throws ObjectStoreException {
      this.store = store;
      this.prefix = prefix;
      page = store.list(prefix, null, PAGE);
      objects = page.objects().iterator();
    }

    @Nullable ListedObject next() throws ObjectStoreException {
      if (!objects.hasNext() && page.more()) {
        page = store.list(prefix, page.next(), PAGE);
        objects = page.objects().iterator();
      }
      return objects.hasNext() ? objects.next() : null;
    }
  }
}
