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
  private final int retryAfterMillis;

  public ErrorCodeException(ErrorCode errorCode) {
    this(errorCode, errorCode.text());
  }

  /**
   * Creates an exception with a custom message.
   *
   * @param detail one line for the user that says what failed and, if possible, how to fix it
   */
  public ErrorCodeException(ErrorCode errorCode, String detail) {
    this(errorCode, detail, 0);
  }

  public ErrorCodeException(ErrorCode errorCode, String detail, int retryAfterMillis) {
    super(detail);
    this.errorCode = errorCode;
    this.retryAfterMillis = retryAfterMillis;
  }

  /** Returns the delay that an overloaded server asks for before a retry; 0 for other errors. */
  public int retryAfterMillis() {
    return retryAfterMillis;
  }

  public ErrorCode errorCode() {
    return errorCode;
  }

  /** Whether this failure leaves it unknown if the request was or will be applied. */
  public boolean isInDoubt() {
    return switch (errorCode) {
      case TIMED_OUT, UNREACHABLE, BUSY, EINTR -> true;
      default -> false;
    };
  }

  @Override
  @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
  public Throwable fillInStackTrace() {
    return this;
  }
}
