package io.curvefs.client.cli;

import io.curvefs.client.dump.DumpHeader;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.aws.BucketFinder;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Where the objects of a dump are now; what is not said is as in the dump. */
final class LoadBucket {
  @Option(names = "--bucket", paramLabel = "BUCKET", description = "Default: as in the dump")
  private @Nullable String bucket;

  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description = "Empty: AWS's own for the region. Default: as in the dump")
  private @Nullable String endpoint;

  @Option(names = "--region", paramLabel = "REGION", description = "Default: as in the dump")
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

  /** The same once it answers, and with whether the bucket stands in the host name. */
  static ObjectStoreConfig found(ObjectStoreConfig store, String uuid) throws IOException {
    String marker = ObjectKeys.marker(uuid); // some stores walk all that a prefix has
    if (store.hasVirtualHost()) {
      BucketFinder.ask(location(store), marker);
      return store;
    }
    S3Location found = BucketFinder.find(location(store), marker);
    return store.toBuilder().setVirtualHost(found.virtualHost()).build();
  }

  static S3Location location(ObjectStoreConfig store) {
    S3Credentials credentials =
        store.getAccessKey().isEmpty()
            ? S3Credentials.defaultChain()
            : S3Credentials.of(store.getAccessKey(), store.getSecretKey());
    return new S3Location(
        store.getBucket(),
        store.getEndpoint(),
        store.getRegion(),
        credentials,
        store.getVirtualHost());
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
