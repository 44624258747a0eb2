package io.curvefs.objectstore.aws;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.ObjectStoreConfig;
import java.time.Duration;

/** Finds out whether a service answers at all, and where it wants the name of the bucket. */
public final class BucketFinder {
  /** Somebody sits before the terminal, and a wrong port may be silent. */
  private static final S3Limits LIMITS = S3Limits.DEFAULTS.withTotalBound(Duration.ofSeconds(5));

  private BucketFinder() {}

  /**
   * Lists the bucket as it is given.
   *
   * @param prefix of keys that the credentials are for
   * @throws ObjectStoreException within 10 s; its message names the remedy
   */
  public static void ask(S3Location location, String prefix) throws ObjectStoreException {
    try (S3ObjectStore store = S3ObjectStore.open(location, LIMITS)) {
      store.list(prefix, null, 1);
    }
  }

  /**
   * As {@link #ask}, with the bucket in the path and, if the service refuses that, in the host
   * name.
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
      // What a service says that knows the bucket there tells more than what others say.
      ObjectStoreException telling = S3Failures.wantsVirtualHost(inPath) ? e : inPath;
      telling.addSuppressed(telling == e ? inPath : e);
      throw telling;
    }
  }

  /**
   * The same bucket once it answers, and with whether it stands in the host name.
   *
   * @param uuid of the file system
   */
  public static ObjectStoreConfig found(ObjectStoreConfig asked, String uuid)
      throws ObjectStoreException {
    S3Location location = S3Location.of(asked);
    String prefix = ObjectKeys.marker(uuid); // some stores go through all objects of a prefix
    if (asked.hasVirtualHost()) {
      ask(location, prefix);
      return asked;
    }
    return find(location, prefix).virtualHost()
        ? asked.toBuilder().setVirtualHost(true).build()
        : asked;
  }
}
