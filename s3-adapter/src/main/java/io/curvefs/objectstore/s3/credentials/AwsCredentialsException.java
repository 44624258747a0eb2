package io.curvefs.objectstore.s3.credentials;

/**
 * A source has supplied no credentials. The message is for users. It has no cause, so that an error
 * response of STS is never taken for one of the store.
 */
public final class AwsCredentialsException extends RuntimeException {
  private final boolean isOutage;

  AwsCredentialsException(String message, boolean isOutage) {
    super(message);
    this.isOutage = isOutage;
  }

  /** Whether requests should wait for the source. */
  public boolean isOutage() {
    return isOutage;
  }
}
