package io.curvefs.objectstore.testing;

import io.curvefs.objectstore.S3Location;
import io.curvefs.proto.BucketOptions;
import io.curvefs.proto.ObjectStoreConfig;

/** The values of {@code --s3-client}. */
public enum S3ClientChoice {
  BUILTIN,
  SDK;

  /** Returns the location with this client. */
  public S3Location at(S3Location location) {
    return location.withClientOf(
        ObjectStoreConfig.newBuilder()
            .setOptions(BucketOptions.newBuilder().setSdkClient(this == SDK))
            .build());
  }

  /** Returns the client that has sent a request. */
  public static S3ClientChoice of(LoggedS3Request request) {
    return request.headers().getOrDefault("user-agent", "").contains("aws-sdk-java")
        ? SDK
        : BUILTIN;
  }
}
