package io.curvefs.metaserver.server;

import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.ObjectReadability;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Checks that a bucket contains a file system's objects, either as the same bucket at another
 * endpoint or as a copy.
 *
 * @param location the bucket's location, for messages
 */
record BucketContentCheck(FileSystem fileSystem, String location, ObjectStore store) {
  private static final S3ConnectionLimits OLD_STORE =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(4));
  private static final int PAGE = 1000;

  /** Samples every nth of the 256 prefixes over which blocks are spread. */
  private static final int PREFIX_STEP = 32;

  /**
   * Checks for the marker object and for a sample of the objects at the previous location.
   *
   * @param before the previous location; if it is unreachable, the marker is sufficient
   * @throws IOException with a description of what was found instead
   */
  void requireObjectsOf(ObjectStoreFactory factory, ObjectStoreConfig before) throws IOException {
    String marker = ObjectKeys.marker(fileSystem.getUuid());
    if (store.find(marker).isEmpty()) {
      List<ListedObject> others = store.list("", null, 1).objects();
      throw new IOException(
          location
              + " has no objects of file system '"
              + fileSystem.getName()
              + "' ("
              + marker
              + "), "
              + (others.isEmpty()
                  ? "it is empty"
                  : "only other objects, such as " + others.get(0).key())
              + ": specify the bucket that has its objects");
    }
    try (ObjectStore old = factory.open(before, OLD_STORE)) {
      boolean isReachable = !keys(old, marker).isEmpty();
      for (int i = 0; isReachable && i < 256; i += PREFIX_STEP) {
        requireSample(old, ObjectKeys.data(fileSystem.getUuid()) + "%02x/".formatted(i));
      }
    }
  }

  void requireSample(ObjectStore old, String prefix) throws IOException {
    List<String> expected = keys(old, prefix);
    if (expected.isEmpty()) {
      return;
    }
    ObjectListPage page = store.list(prefix, null, PAGE);
    Set<String> found = page.objects().stream().map(ListedObject::key).collect(Collectors.toSet());
    String last = page.more() ? page.objects().get(page.objects().size() - 1).key() : "~";
    for (String key : expected) {
      if (!found.contains(key)
          && key.compareTo(last) <= 0
          && !keys(old, key).isEmpty()) { // otherwise it was deleted concurrently
        throw new IOException(
            ("%s has an incomplete copy of file system '%s' (%s is missing, for example):"
                    + " complete the copy while nothing is mounted, then try again")
                .formatted(location, fileSystem.getName(), key));
      }
    }
    Optional<DataObjectKey> block =
        expected.stream().filter(found::contains).findFirst().flatMap(ObjectKeys::parseBlock);
    if (block.isPresent() && !isReadable(store, block.get()) && isReadable(old, block.get())) {
      throw new IOException(
          ("%s has a copy of file system '%s' that cannot be read (%s, for example): check its"
                  + " storage class, its length and the rights of the keys")
              .formatted(location, fileSystem.getName(), ObjectKeys.block(block.get())));
    }
  }

  private static boolean isReadable(ObjectStore bucket, DataObjectKey block) {
    try {
      return ObjectReadability.of(bucket, block) == ObjectReadability.READABLE;
    } catch (ObjectStoreException e) {
      return false;
    }
  }

  private static List<String> keys(ObjectStore old, String prefix) {
    try {
      return old.list(prefix, null, PAGE).objects().stream().map(ListedObject::key).toList();
    } catch (ObjectStoreException e) {
      return List.of(); // the old store is unavailable, which may be the reason for replacing it
    }
  }
}
