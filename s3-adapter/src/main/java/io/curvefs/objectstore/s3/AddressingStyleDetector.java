package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.PrefixListing.Position;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.ObjectStoreConfig;
import java.time.Duration;

/**
 * Checks that an S3 service responds, and detects whether it needs path-style or virtual-hosted
 * addressing.
 */
public final class AddressingStyleDetector {
  /** Short, because a user is waiting at the terminal and a wrong port may never respond. */
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(5));

  private AddressingStyleDetector() {}

  /**
   * Probes the bucket with a listing, using the location's addressing style.
   *
   * @param prefix a key prefix that the credentials permit
   * @throws ObjectStoreException within 10 s; its message names the fix
   */
  public static void probe(S3Location location, String prefix) throws ObjectStoreException {
    location.requireGeneralPurposeBucket();
    try (S3ObjectStore store = S3ObjectStore.open(location, LIMITS)) {
      store.requestListing(prefix, Position.after(""), 1);
    } catch (ObjectStoreException e) {
      if (e.kind() != Kind.NOT_FOUND) {
        throw e;
      }
      // The store has taken the bucket's name for a key in the bucket that the endpoint names.
      throw new ObjectStoreException(
          Kind.NOT_FOUND,
          "cannot list bucket '%s', because the endpoint %s seems to include a bucket: give only the address of the service"
              .formatted(location.bucket(), location.display()),
          e);
    }
  }

  /**
   * Like {@link #probe}, but tries path-style addressing first and virtual-hosted addressing if the
   * service rejects that, or if its name resolves only with a bucket, as a FIPS endpoint does.
   *
   * @return the location that works
   */
  public static S3Location detect(S3Location location, String prefix) throws ObjectStoreException {
    S3Location inPath = location.withVirtualHost(false);
    try {
      probe(inPath, prefix);
      return inPath;
    } catch (ObjectStoreException e) {
      String obstacle = location.virtualHostProblem();
      if (!(S3FailureClassifier.isErrorResponse(e) || S3FailureClassifier.isUnknownHost(e))
          || (!obstacle.isEmpty() && !S3FailureClassifier.requiresVirtualHost(e))) {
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
      return tryVirtualHost(location.withVirtualHost(true), prefix, e);
    }
  }

  private static S3Location tryVirtualHost(
      S3Location inHost, String prefix, ObjectStoreException inPath) throws ObjectStoreException {
    try {
      probe(inHost, prefix);
      return inHost;
    } catch (ObjectStoreException e) {
      // Report the second failure only if the service explicitly demanded virtual-hosted
      // addressing, or exists only under that name; otherwise the first is more informative.
      boolean isInHost =
          S3FailureClassifier.requiresVirtualHost(inPath)
              || (S3FailureClassifier.isUnknownHost(inPath)
                  && !S3FailureClassifier.isUnknownHost(e));
      ObjectStoreException reported = isInHost ? e : inPath;
      reported.addSuppressed(reported == e ? inPath : e);
      throw reported;
    }
  }

  /**
   * Verifies that the bucket responds and returns its configuration with the detected addressing
   * style.
   *
   * @param uuid the file system's UUID
   */
  public static ObjectStoreConfig verifiedConfig(ObjectStoreConfig requested, String uuid)
      throws ObjectStoreException {
    S3Location location = S3Location.of(requested);
    // a narrow prefix, because some stores scan all objects under it
    String prefix = ObjectKeys.marker(uuid);
    if (requested.hasVirtualHost()) {
      probe(location, prefix);
      return requested;
    }
    return detect(location, prefix).virtualHost()
        ? requested.toBuilder().setVirtualHost(true).build()
        : requested;
  }
}
