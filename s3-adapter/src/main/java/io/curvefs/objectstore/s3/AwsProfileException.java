package io.curvefs.objectstore.s3;

/** An AWS profile is missing, malformed or has no valid credentials. The message is for users. */
final class AwsProfileException extends IllegalArgumentException {
  AwsProfileException(String message) {
    super(message);
  }
}
