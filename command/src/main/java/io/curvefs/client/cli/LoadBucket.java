package io.curvefs.client.cli;

import io.curvefs.client.dump.DumpHeader;
import io.curvefs.proto.ObjectStoreConfig;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Where the objects of a dump are now; what is not said is as in the dump. */
final class LoadBucket {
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

  @Mixin private BucketAddressing addressing;

  @Mixin private BucketKeys keys;

  /**
   * @param kept the keys that count where none are given
   */
  ObjectStoreConfig config(DumpHeader.Bucket dumped, ObjectStoreConfig kept) {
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
    } else if (isOf(dumped, store.build())) {
      store.setVirtualHost(dumped.virtualHost());
    }
    return store.build();
  }

  /** Whether it is the dump's by its name; another name may lead to the same objects too. */
  static boolean isOf(DumpHeader.Bucket dumped, ObjectStoreConfig store) {
    return place(dumped.endpoint(), dumped.name())
        .equals(place(store.getEndpoint(), store.getBucket()));
  }

  static String place(String endpoint, String bucket) {
    return endpoint.toLowerCase(Locale.ROOT).replaceAll("^https?://|/+$", "") + "/" + bucket;
  }
}
