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
  private final boolean needsAdmin;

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
    this(errorCode, detail, retryAfterMillis, usuallyNeedsAdmin(errorCode));
  }

  private ErrorCodeException(
      ErrorCode errorCode, String detail, int retryAfterMillis, boolean needsAdmin) {
    super(detail);
    this.errorCode = errorCode;
    this.retryAfterMillis = retryAfterMillis;
    this.needsAdmin = needsAdmin;
  }

  /** Returns a failure that only the calling program can avoid or fix, whatever its code. */
  public static ErrorCodeException forUser(ErrorCode errorCode, String detail) {
    return new ErrorCodeException(errorCode, detail, 0, false);
  }

  /** Returns a failure that only an admin can fix, whatever its code. */
  public static ErrorCodeException forAdmin(ErrorCode errorCode, String detail) {
    return new ErrorCodeException(errorCode, detail, 0, true);
  }

  private static boolean usuallyNeedsAdmin(ErrorCode code) {
    return switch (code) {
      case EIO -> true;
      case CHANGED, OVERWRITTEN -> false;
      default -> !code.isErrno();
    };
  }

  /**
   * Whether a program's call that fails with this is a problem for {@code curvefs status}. Unless
   * the failure says otherwise, that holds if the program sees EIO.
   */
  public boolean needsAdmin() {
    return needsAdmin;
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
