package io.curvefs.cli.fs;

import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.s3.credentials.AwsSettings;
import picocli.CommandLine.Option;

/** Command-line options for a bucket's credentials. */
public final class BucketCredentialOptions {
  @Option(
      names = "--access-key",
      paramLabel = "KEY",
      defaultValue = "",
      description =
          "Access key for the bucket. If empty, each process uses the AWS credential chain.")
  private String access;

  @Option(
      names = "--secret-key",
      paramLabel = "KEY",
      defaultValue = "${env:CURVEFS_SECRET_KEY:-}",
      description =
          "Secret key for the bucket. Prefer $CURVEFS_SECRET_KEY: other users can see the"
              + " command line.")
  private String secret;

  public String access() {
    return access;
  }

  public String secret() {
    return secret;
  }

  /** Returns the given keys, or the AWS credential chain if there are none. */
  public S3Credentials credentials() {
    requirePair();
    return access.isEmpty() ? S3Credentials.defaultChain() : S3Credentials.of(access, secret);
  }

  /** Returns the keys for {@code --store-keys}. */
  public S3Credentials.StaticKeys keysToStore(AwsSettings settings) {
    if (!access.isEmpty()) {
      throw new IllegalArgumentException("give either --store-keys or --access-key, not both");
    }
    return settings.longTermKeys();
  }

  public void requirePair() {
    if (access.isEmpty() != secret.isEmpty()) {
      throw new IllegalArgumentException(
          "give both --access-key and --secret-key, or neither to use the AWS credential chain");
    }
  }
}
