package io.curvefs.client.file;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.flow.ExponentialBackoff;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The retry policy for one file's dirty data: which failures are retried, and the exponential
 * backoff of background retries. The file's lock guards it.
 */
public final class DirtyDataRetryPolicy {
  private static final ExponentialBackoff BACKOFF_NANOS =
      new ExponentialBackoff(TimeUnit.MILLISECONDS.toNanos(500), TimeUnit.SECONDS.toNanos(8));

  private final LongSupplier nanoTime;

  /** The current backoff; 0 if nothing has failed since the last {@link #reset}. */
  private long pauseNanos;

  private long failedAt;

  public DirtyDataRetryPolicy(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /**
   * Whether the data must be dropped: the file is gone, its lock was lost, or a retry could
   * overwrite newer data. Errors of the object store and of devices never are permanent.
   */
  public static boolean isPermanent(IOException failure) {
    return failure instanceof ErrorCodeException refused
        && switch (refused.errorCode()) {
          case EIO, ENOENT, ESTALE, EINVAL, EFBIG, CHANGED, BAD_REQUEST, NO_SUCH_FILE_SYSTEM ->
              true;
          default -> false;
        };
  }

  /** Returns what callers get while a failure keeps data dirty: ENOSPC, EDQUOT or EIO. */
  public static ErrorCode errorCodeOf(Throwable failure) {
    ObjectStoreException store = storeFailure(failure);
    if (store == null) {
      return ErrorCode.EIO;
    }
    return switch (store.kind()) {
      case FULL -> ErrorCode.ENOSPC;
      case OVER_QUOTA -> ErrorCode.EDQUOT;
      default -> ErrorCode.EIO;
    };
  }

  /**
   * Whether the object store rejected a request. Unlike an outage, this was not retried, so it
   * describes the store only as it was when the request was sent.
   */
  public static boolean isRejection(Throwable failure) {
    ObjectStoreException store = storeFailure(failure);
    return store != null
        && switch (store.kind()) {
          case FULL, OVER_QUOTA, ACCESS_DENIED, REJECTED -> true;
          default -> false;
        };
  }

  private static @Nullable ObjectStoreException storeFailure(Throwable failure) {
    for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
      if (cause instanceof ObjectStoreException store) {
        return store;
      }
    }
    return null;
  }

  /** Starts the next, longer pause. Failures during a pause count as one. */
  public void failed() {
    if (!isPaused()) {
      pauseNanos = BACKOFF_NANOS.after(pauseNanos);
      failedAt = nanoTime.getAsLong();
    }
  }

  /** Resets the backoff when nothing is left to retry. */
  public void reset() {
    pauseNanos = 0;
  }

  /** Whether background work has to wait. fsync and close retry at once. */
  public boolean isPaused() {
    return pauseNanos > 0 && nanoTime.getAsLong() - failedAt < pauseNanos;
  }

  /** Whether something has failed and its pause is over. */
  public boolean isDue() {
    return pauseNanos > 0 && !isPaused();
  }
}
