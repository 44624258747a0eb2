package io.curvefs.metaserver.server;

import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.aws.S3Limits;
import io.curvefs.objectstore.aws.S3ObjectStore;
import io.curvefs.proto.FileSystem;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Whether a bucket has a file system's objects: it is the same bucket by another way, or a copy.
 *
 * @param place of the bucket, for messages
 */
record BucketMatch(FileSystem fileSystem, String place, ObjectStore store) {
  private static final S3Limits OLD_STORE = S3Limits.DEFAULTS.withTotalBound(Duration.ofSeconds(4));
  private static final int PAGE = 1000;

  /** Of the 256 prefixes that blocks are scattered over, each so many. */
  private static final int PREFIX_STEP = 32;

  /**
   * Looks for the marker, and for a sample of what is in the place that was used so far.
   *
   * @param before need not answer any more: then the marker is enough
   * @throws IOException that tells what was found instead
   */
  void requireObjectsOf(S3Location before) throws IOException {
    String marker = ObjectKeys.marker(fileSystem.getUuid());
    if (store.list(marker, null, 1).objects().isEmpty()) {
      List<ListPage.Item> others = store.list("", null, 1).objects();
      throw new IOException(
          place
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
    try (ObjectStore old = S3ObjectStore.open(before, OLD_STORE)) {
      boolean answers = !keys(old, marker).isEmpty();
      for (int i = 0; answers && i < 256; i += PREFIX_STEP) {
        requireSample(old, ObjectKeys.data(fileSystem.getUuid()) + "%02x/".formatted(i));
      }
    }
  }

  private void requireSample(ObjectStore old, String prefix) throws IOException {
    List<String> expected = keys(old, prefix);
    if (expected.isEmpty()) {
      return;
    }
    ListPage page = store.list(prefix, null, PAGE);
    Set<String> found = page.objects().stream().map(ListPage.Item::key).collect(Collectors.toSet());
    String last = page.more() ? page.objects().get(page.objects().size() - 1).key() : "~";
    for (String key : expected) {
      if (!found.contains(key)
          && key.compareTo(last) <= 0
          && !keys(old, key).isEmpty()) { // else it was deleted meanwhile
        throw new IOException(
            ("%s has an incomplete copy of file system '%s' (%s is missing, for example):"
                    + " complete the copy while nothing is mounted, then try again")
                .formatted(place, fileSystem.getName(), key));
      }
    }
  }

  private static List<String> keys(ObjectStore old, String prefix) {
    try {
      return old.list(prefix, null, PAGE).objects().stream().map(ListPage.Item::key).toList();
    } catch (ObjectStoreException e) {
      return List.of(); // it is away, which may be why there is another
    }
  }
}
