package io.curvefs.cli.fs;

import io.curvefs.proto.SetBucketRequest;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Option;

/** Options that change a file system's bucket settings; unspecified ones keep their values. */
final class BucketUpdateOptions {
  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description = {
        "New endpoint for the same objects; if empty, the AWS endpoint of the region."
            + " The file system's marker object and a sample of its objects must exist there."
            + " Import sources at the old endpoint follow if their objects are there too."
      })
  private @Nullable String endpoint;

  @Option(names = "--region", paramLabel = "REGION", description = "Region of the new endpoint.")
  private @Nullable String region;

  @Option(
      names = "--bucket",
      paramLabel = "BUCKET",
      description = "Bucket name at the new endpoint, if it differs.")
  private @Nullable String bucket;

  @ArgGroup(exclusive = false)
  private @Nullable BucketAddressingOption addressing;

  @ArgGroup(exclusive = false)
  private @Nullable BucketCredentialOptions keys;

  @ArgGroup(exclusive = false)
  private @Nullable BucketRequestOptions headers;

  @Nullable BucketRequestOptions headers() {
    return headers;
  }

  boolean changesLocation() {
    return endpoint != null || region != null || bucket != null || addressing != null;
  }

  /** Returns the credentials if they are the only change, otherwise null. */
  @Nullable BucketCredentialOptions credentialsIfOnlyChange() {
    return changesLocation() || headers != null ? null : keys;
  }

  SetBucketRequest.Builder request() {
    SetBucketRequest.Builder request = SetBucketRequest.newBuilder();
    if (endpoint != null) {
      request.setEndpoint(endpoint);
    }
    if (region != null) {
      request.setRegion(region);
    }
    if (bucket != null) {
      request.setBucket(bucket);
    }
    Boolean virtualHost = addressing == null ? null : addressing.virtualHost();
    if (virtualHost != null) {
      request.setVirtualHost(virtualHost);
    }
    if (keys != null) {
      keys.requirePair();
      request.setAccessKey(keys.access()).setSecretKey(keys.secret());
    }
    return request;
  }
}
