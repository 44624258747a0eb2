package io.curvefs.cli.dump;

import io.curvefs.admin.dump.DumpHeader;
import io.curvefs.admin.dump.FormerBucket;
import io.curvefs.cli.fs.BucketAddressingOption;
import io.curvefs.cli.fs.BucketCredentialOptions;
import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.ObjectStoreConfig;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * Options for the current location of a dump's objects. Unset options default to the values in the
 * dump.
 */
final class DumpBucketLocationOptions {
  @Option(
      names = "--bucket",
      paramLabel = "BUCKET",
      description = "Bucket name. Default: as in the dump")
  private @Nullable String bucket;

  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description =
          "S3 endpoint; if empty, the AWS endpoint of the region. Default: as in the dump")
  private @Nullable String endpoint;

  @Option(
      names = "--region",
      paramLabel = "REGION",
      description = "S3 region. Default: as in the dump")
  private @Nullable String region;

  @Mixin private BucketAddressingOption addressing;

  @Mixin private BucketCredentialOptions keys;

  @Mixin private BucketRequestOptions headers;

  /**
   * Merges the options with the dump's bucket settings.
   *
   * @param kept supplies the access keys if none are given
   */
  ObjectStoreConfig config(DumpHeader.DumpedBucket dumped, ObjectStoreConfig kept) {
    keys.requirePair();
    boolean given = !keys.access().isEmpty();
    ObjectStoreConfig.Builder store =
        ObjectStoreConfig.newBuilder()
            .setBucket(bucket == null ? dumped.name() : bucket)
            .setEndpoint(endpoint == null ? dumped.endpoint() : endpoint)
            .setRegion(region == null ? dumped.region() : region)
            .setAccessKey(given ? keys.access() : kept.getAccessKey())
            .setSecretKey(given ? keys.secret() : kept.getSecretKey());
    Boolean virtualHost = addressing.virtualHost();
    if (virtualHost != null) {
      store.setVirtualHost(virtualHost);
    } else if (FormerBucket.isSameBucket(dumped, store.build())) {
      store.setVirtualHost(dumped.virtualHost());
    }
    return S3RequestOptions.withOptions(store.build(), headers.appliedTo(dumped.options()));
  }
}
