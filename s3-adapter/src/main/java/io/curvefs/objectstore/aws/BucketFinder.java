package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.ObjectStoreConfig;
import java.time.Duration;

/**
 * Checks that an S3 service responds, and detects whether it needs path-style or virtual-hosted
 * addressing.
 */
public final class BucketFinder {
  /** Short, because a user is waiting at the terminal and a wrong port may never respond. */
  private static final S3Limits LIMITS = S3Limits.DEFAULTS.withTotalBound(Duration.ofSeconds(5));

  private BucketFinder() {}

  /**
   * Probes the bucket with a listing, using the location's addressing style.
   *
   * @param prefix a key prefix that the credentials permit
   * @throws ObjectStoreException within 10 s; its message names the fix
   */
  public static void ask(S3Location location, String prefix) throws ObjectStoreException {
    try (S3ObjectStore store = S3ObjectStore.open(location, LIMITS)) {
      store.list(prefix, null, 1);
    }
  }

  /**
   * Like {@link #ask}, but tries path-style addressing first and virtual-hosted addressing if the
   * service rejects that.
   *
   * @return the location that works
   */
  public static S3Location find(S3Location location, String prefix) throws ObjectStoreException {
    S3Location inPath = location.withVirtualHost(false);
    try {
      ask(inPath, prefix);
      return inPath;
    } catch (ObjectStoreException e) {
      String obstacle = location.hostObstacle();
      if (!S3Failures.isAnswer(e) || (!obstacle.isEmpty() && !S3Failures.wantsVirtualHost(e))) {
        throw e;
      }
      if (!obstacle.isEmpty()) {
        throw new ObjectStoreException(
            Kind.REJECTED,
            location.display()
                + " requires virtual-hosted addressing, which is not possible: "
                + obstacle,
            e);
      }
      return findInHost(location.withVirtualHost(true), prefix, e);
    }
  }

  private static S3Location findInHost(
      S3Location inHost, String prefix, ObjectStoreException inPath) throws ObjectStoreException {
    try {
      ask(inHost, prefix);
      return inHost;
    } catch (ObjectStoreException e) {
      // Report the second failure only if the service explicitly demanded virtual-hosted
      // addressing; otherwise the first is more informative.
      ObjectStoreException telling = S3Failures.wantsVirtualHost(inPath) ? e : inPath;
      telling.addSuppressed(telling == e ? inPath : e);
      throw telling;
    }
  }

  /**
   * Verifies that the bucket responds and returns its configuration with the detected addressing
   * style.
   *
   * @param uuid the file system's UUID
   */
  public static ObjectStoreConfig found(ObjectStoreConfig asked, String uuid)
      throws ObjectStoreException {
    S3Location location = S3Location.of(asked);
    // a narrow prefix, because some stores scan all objects under it
    String prefix = ObjectKeys.marker(uuid);
    if (asked.hasVirtualHost()) {
      ask(location, prefix);
      return asked;
    }
    return find(location, prefix).virtualHost()
        ? asked.toBuilder().setVirtualHost(true).build()
        : asked;
  }
}
