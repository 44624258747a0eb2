package io.curvefs.objectstore.s3.credentials;

/** An AWS profile is missing, malformed or has no valid credentials. The message is for users. */
public final class AwsProfileException extends IllegalArgumentException {
  AwsProfileException(String message) {
    super(message);
  }
}
