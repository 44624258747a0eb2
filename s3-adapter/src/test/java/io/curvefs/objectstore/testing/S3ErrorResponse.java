package io.curvefs.objectstore.testing;

import java.util.Map;

/** Thrown to make a {@link MemoryS3Server} answer a request with an error. */
public final class S3ErrorResponse extends RuntimeException {
  private final int status;
  private final String code;
  private final String text;
  private Map<String, String> headers = Map.of();

  /** Creates a response such as 503 and {@code SlowDown}. */
  public S3ErrorResponse(int status, String code) {
    this(status, code, "");
  }

  /** Creates a response with the text of its {@code Message} element. */
  public S3ErrorResponse(int status, String code, String text) {
    super(status + " " + code);
    this.text = text;
    this.status = status;
    this.code = code;
  }

  /** Adds the headers by which AWS identifies a request. */
  public S3ErrorResponse withIds(String request, String host) {
    headers = Map.of("x-amz-request-id", request, "x-amz-id-2", host);
    return this;
  }

  Map<String, String> headers() {
    return headers;
  }

  int status() {
    return status;
  }

  String text() {
    return text;
  }

  String code() {
    return code;
  }
}
