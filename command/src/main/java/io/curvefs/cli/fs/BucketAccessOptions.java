package io.curvefs.cli.fs;

import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.S3RequestOptions;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options that give a new file system its S3 service and credentials. */
public final class BucketAccessOptions {
  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description = "S3 endpoint; '' for AWS. Default: that of your AWS settings, else AWS")
  private @Nullable String endpoint;

  @Option(names = "--region", paramLabel = "REGION", description = "S3 region. Default: detected")
  private @Nullable String region;

  @Option(
      names = "--profile",
      paramLabel = "NAME",
      description =
          "AWS profile with the endpoint and the region. Needs --store-keys or --access-key.")
  private @Nullable String profile;

  @Option(
      names = "--store-keys",
      description =
          "Store the keys of your AWS profile or environment in the cluster, which passes them to mounts.")
  private boolean storesKeys;

  @Mixin private BucketAddressingOption addressing;

  @Mixin private BucketCredentialOptions keys;

  BucketResolver resolver() {
    return new BucketResolver(endpoint, region, profile);
  }

  boolean detectsAddressing() {
    return addressing.virtualHost() == null;
  }

  /** Rejects credentials that only this command can use. */
  public void requireUsableByCluster() {
    if (profile != null && !storesKeys && keys.access().isEmpty()) {
      throw new IllegalArgumentException(
          "metaservers and mounts cannot use your profile: add --store-keys to store its keys in the cluster, or set AWS_PROFILE instead of --profile if they have their own credentials");
    }
  }

  /** Returns the location before the detection of its region and addressing style. */
  S3Location location(String bucket, BucketResolver resolver, BucketOptions options) {
    S3Credentials given = storesKeys ? keys.keysToStore(resolver.settings()) : keys.credentials();
    return new S3Location(
        bucket,
        endpoint != null ? endpoint : resolver.settings().endpoint(),
        BucketResolver.DEFAULT_REGION,
        given instanceof S3Credentials.StaticKeys ? given : resolver.settings().credentials(),
        Boolean.TRUE.equals(addressing.virtualHost()),
        new S3RequestOptions(options, false));
  }

  /** Returns the location with the region and the addressing style that work from this host. */
  public S3Location probe(S3Prefix url, BucketOptions options) throws IOException {
    BucketResolver resolver = resolver();
    return resolver.probe(
        location(url.bucket(), resolver, options), url.prefix(), false, detectsAddressing());
  }

  /** Returns what the cluster stores of a location, except for its addressing style and options. */
  public static ObjectStoreConfig.Builder config(S3Location location) {
    ObjectStoreConfig.Builder store =
        ObjectStoreConfig.newBuilder()
            .setBucket(location.bucket())
            .setEndpoint(location.endpoint())
            .setRegion(location.region());
    if (location.credentials() instanceof S3Credentials.StaticKeys pair) {
      store.setAccessKey(pair.accessKey()).setSecretKey(pair.secretKey());
    }
    return store;
  }
}
