package io.curvefs.admin.dump;

import io.curvefs.objectstore.BucketProbe;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;

/**
 * The bucket in which the old cluster kept a file system. That cluster sees a revocation only
 * there, and replication carries its deletions from there to any copy. Nothing is written to it.
 */
public record FormerBucket(String uuid, DumpHeader.DumpedBucket bucket) {
  private static final S3ConnectionLimits LIMITS =
      S3ConnectionLimits.DEFAULTS.withTotalTimeout(Duration.ofSeconds(5));

  /** Returns the bucket that the newest readable backup names. */
  public static FormerBucket of(BucketCatalog.Entry entry, BucketCatalog.Backup chosen)
      throws IOException {
    BucketCatalog.Backup newest =
        entry.backups().stream().filter(one -> one.manifest() != null).findFirst().orElse(chosen);
    ObjectStoreConfig store = entry.manifestOf(newest).getFileSystem().getObjectStore();
    return new FormerBucket(
        entry.uuid(),
        new DumpHeader.DumpedBucket(
            store.getBucket(), store.getEndpoint(), store.getRegion(), store.getVirtualHost()));
  }

  /** Whether the configuration has this bucket's name and endpoint. */
  public boolean isNamedBy(ObjectStoreConfig config) {
    return isSameBucket(bucket, config);
  }

  /**
   * Whether a store is known to be this bucket, under the same or another address. In the latter
   * case, it writes a test object to the store, and looks for it here with the store's keys.
   */
  public boolean isReachedThrough(ObjectStore store, ObjectStoreConfig config) {
    if (isNamedBy(config)) {
      return true;
    }
    ObjectStoreConfig former =
        config.toBuilder()
            .setBucket(bucket.name())
            .setEndpoint(bucket.endpoint())
            .setRegion(bucket.region())
            .setVirtualHost(bucket.virtualHost())
            .build();
    try (ObjectStore old = S3ObjectStore.open(S3Location.of(former), LIMITS)) {
      return BucketProbe.showsWrites(store, old, ObjectKeys.prefix(uuid));
    } catch (ObjectStoreException | IllegalArgumentException e) {
      return false; // the old address may be gone, or have other keys
    }
  }

  /** Describes the danger of using a bucket that is not known to be this one. */
  public String replicationRisk() {
    return ("the old cluster used bucket %s at %s, and this bucket may be a copy of it, whose"
            + " replication or sync job would delete the file system's objects")
        .formatted(bucket.name(), bucket.endpoint().isEmpty() ? "AWS" : bucket.endpoint());
  }

  /**
   * Returns whether the endpoint and bucket name match the dump's. A different name may still lead
   * to the same objects.
   */
  public static boolean isSameBucket(DumpHeader.DumpedBucket dumped, ObjectStoreConfig store) {
    return normalizedLocation(dumped.endpoint(), dumped.name())
        .equals(normalizedLocation(store.getEndpoint(), store.getBucket()));
  }

  public static String normalizedLocation(String endpoint, String bucket) {
    return endpoint.toLowerCase(Locale.ROOT).replaceAll("^https?://|/+$", "") + "/" + bucket;
  }
}
