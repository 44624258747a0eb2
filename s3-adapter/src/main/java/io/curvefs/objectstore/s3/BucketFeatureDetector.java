package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.Set;

/**
 * Runs the {@link BucketProbe}, and detects whether the store accepts a CRC32C with uploads, and
 * batch deletions.
 */
public final class BucketFeatureDetector {
  /** Stores reject an unknown checksum as a bad request, a bad signature or a wrong checksum. */
  private static final Set<Kind> REJECTIONS =
      Set.of(Kind.REJECTED, Kind.ACCESS_DENIED, Kind.CORRUPT);

  private BucketFeatureDetector() {}

  /**
   * Verifies that the bucket is usable, and returns its configuration with the result.
   *
   * @param uuid the file system's UUID
   * @throws ObjectStoreException if the probe also fails without the checksum
   */
  public static ObjectStoreConfig probedConfig(ObjectStoreConfig requested, String uuid)
      throws ObjectStoreException {
    return BatchDeletionDetector.probedConfig(detectUploadChecksum(requested, uuid), uuid);
  }

  private static ObjectStoreConfig detectUploadChecksum(ObjectStoreConfig requested, String uuid)
      throws ObjectStoreException {
    try {
      return probe(requested.toBuilder().setUploadChecksum(true).build(), uuid);
    } catch (ObjectStoreException e) {
      if (!REJECTIONS.contains(e.kind())) {
        throw e;
      }
      return probe(requested.toBuilder().clearUploadChecksum().build(), uuid);
    }
  }

  private static ObjectStoreConfig probe(ObjectStoreConfig config, String uuid)
      throws ObjectStoreException {
    try (S3ObjectStore store =
        S3ObjectStore.open(S3Location.of(config), S3ConnectionLimits.DEFAULTS)) {
      BucketProbe.check(store, ObjectKeys.prefix(uuid));
    }
    return config;
  }
}
