package io.curvefs.error;

import java.io.IOException;
import java.io.Serial;

/**
 * Carries an {@link ErrorCode} to the caller. Has no stack trace, because it is an expected
 * response and not a bug.
 */
public final class ErrorCodeException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  private final ErrorCode errorCode;

  public ErrorCodeException(ErrorCode errorCode) {
    this(errorCode, errorCode.text());
  }

  /**
   * Creates an exception with a custom message.
   *
   * @param detail one line for the user that says what failed and, if possible, how to fix it
   */
  public ErrorCodeException(ErrorCode errorCode, String detail) {
    super(detail);
    this.errorCode = errorCode;
  }

  public ErrorCode errorCode() {
    return errorCode;
  }

  @Override
  @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
  public Throwable fillInStackTrace() {
    return this;
  }
}
