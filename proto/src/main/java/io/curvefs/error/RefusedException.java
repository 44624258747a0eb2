package io.curvefs.error;

import java.io.IOException;
import java.io.Serial;

/**
 * Carries a {@link Refusal} to the caller. Has no stack trace, because it is an expected response
 * and not a bug.
 */
public final class RefusedException extends IOException {
  @Serial private static final long serialVersionUID = 1;

  private final Refusal refusal;

  public RefusedException(Refusal refusal) {
    this(refusal, refusal.text());
  }

  /**
   * Creates an exception with a custom message.
   *
   * @param detail one line for the user that says what failed and, if possible, how to fix it
   */
  public RefusedException(Refusal refusal, String detail) {
    super(detail);
    this.refusal = refusal;
  }

  public Refusal refusal() {
    return refusal;
  }

  @Override
  @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
  public Throwable fillInStackTrace() {
    return this;
  }
}
