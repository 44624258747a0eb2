package io.curvefs.objectstore;

/** Credentials for authenticating to an S3 endpoint. */
public sealed interface S3Credentials {

  /**
   * Credentials from the environment, the AWS profile or the machine's role, in the order all AWS
   * tools use.
   */
  static S3Credentials defaultChain() {
    return new DefaultChain();
  }

  static StaticKeys of(String accessKey, String secretKey) {
    return new StaticKeys(accessKey, secretKey);
  }

  /** No credentials: requests are not signed, which public buckets accept. */
  static S3Credentials anonymous() {
    return new Anonymous();
  }

  record Anonymous() implements S3Credentials {}

  record DefaultChain() implements S3Credentials {}

  /** The credentials of a profile in this process's AWS files, and no others. */
  record Profile(String name) implements S3Credentials {}

  /** A pair of keys. {@link #toString} hides the secret. */
  record StaticKeys(String accessKey, String secretKey) implements S3Credentials {
    public StaticKeys {
      if (accessKey.isBlank() || secretKey.isBlank()) {
        throw new IllegalArgumentException(
            "an S3 key is empty: give both --access-key and --secret-key, or neither");
      }
    }

    @Override
    public String toString() {
      return "StaticKeys[accessKey=" + accessKey + ", secretKey=***]";
    }
  }
}
