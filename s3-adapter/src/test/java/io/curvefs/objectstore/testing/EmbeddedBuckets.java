package io.curvefs.objectstore.testing;

import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.embedded.EmbeddedS3Server;

/** Locates the buckets of an embedded server. */
public final class EmbeddedBuckets {
  private EmbeddedBuckets() {}

  /** For a server that checks no keys. */
  public static S3Location location(EmbeddedS3Server server, String bucket) {
    return location(server, bucket, S3Credentials.of("anyone", "anything"));
  }

  public static S3Location location(EmbeddedS3Server server, String bucket, S3Credentials keys) {
    return new S3Location(bucket, server.endpoint(), "us-east-1", keys);
  }
}
