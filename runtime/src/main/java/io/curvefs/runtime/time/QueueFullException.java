package io.curvefs.runtime.time;

import java.io.Serial;
import java.util.concurrent.RejectedExecutionException;

/** A thread pool's queue is full. Has no stack trace, because rejecting a request must be cheap. */
public final class QueueFullException extends RejectedExecutionException {
  @Serial private static final long serialVersionUID = 1;

  public QueueFullException(String pool) {
    super("the " + pool + " queue is full");
  }

  @Override
  @SuppressWarnings("UnsynchronizedOverridesSynchronized") // does nothing at all
  public Throwable fillInStackTrace() {
    return this;
  }
}
