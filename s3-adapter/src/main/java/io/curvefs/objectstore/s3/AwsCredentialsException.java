package io.curvefs.objectstore.s3;

/**
 * A source has supplied no credentials. The message is for users. It has no cause, so that an error
 * response of STS is never taken for one of the store.
 */
final class AwsCredentialsException extends RuntimeException {
  private final boolean isOutage;

  AwsCredentialsException(String message, boolean isOutage) {
    super(message);
    this.isOutage = isOutage;
  }

  /** Whether requests should wait for the source. */
  boolean isOutage() {
    return isOutage;
  }
}
