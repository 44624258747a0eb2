package io.curvefs.objectstore.testing;

/** Thrown to make a {@link MemoryS3Server} answer a request with an error. */
public final class S3ErrorResponse extends RuntimeException {
  private final int status;
  private final String code;

  /** Creates a response such as 503 and {@code SlowDown}. */
  public S3ErrorResponse(int status, String code) {
    super(status + " " + code);
    this.status = status;
    this.code = code;
  }

  int status() {
    return status;
  }

  String code() {
    return code;
  }
}
