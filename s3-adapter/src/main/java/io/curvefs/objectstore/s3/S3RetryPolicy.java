package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.flow.ExponentialBackoff;
import java.time.Duration;
import java.util.function.DoubleSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether and when one call is retried: until its time runs out, with exponential backoff
 * and jitter. Used by one thread at a time.
 */
final class S3RetryPolicy {

  private static final long PAUSE_NANOS_MAX = Duration.ofSeconds(2).toNanos();
  private static final long FIRST_PAUSE_NANOS = Duration.ofMillis(50).toNanos();

  /** Back off longer when the store is throttling. */
  private static final long FIRST_OVERLOAD_PAUSE_NANOS = Duration.ofMillis(200).toNanos();

  private static final long OVERLOAD_PAUSE_NANOS_MAX = Duration.ofSeconds(5).toNanos();

  /** After this many complete but wrong bodies, the stored object is considered corrupt. */
  private static final int DAMAGED_BODIES_MAX = 4;

  /**
   * How long rejections are retried if the store accepted such requests before. They can be
   * transient: new credentials take seconds to propagate, a proxy truncates a body, or one server
   * behind the address is not ready.
   */
  private static final long REJECTION_RETRY_NANOS_MAX = Duration.ofSeconds(15).toNanos();

  private final LongSupplier nanoClock;
  private final DoubleSupplier random;
  private final long retryTimeoutNanos;
  private final long totalTimeoutNanos;
  private long startNanos;

  /** The start of the current run of failures without progress. */
  private long failingSinceNanos;

  private boolean retriesRejections;
  private boolean failsOnUnknownIssuer;
  private int failures;
  private int damagedBodies;
  private @Nullable ObjectStoreException last;

  /**
   * Creates the policy for one call.
   *
   * @param retryTimeout how long to retry without progress
   * @param totalTimeout the timeout of the whole call, including attempts that keep transferring
   *     data
   * @param random supplies random numbers from 0 to 1
   */
  S3RetryPolicy(
      Duration retryTimeout, Duration totalTimeout, LongSupplier nanoClock, DoubleSupplier random) {
    this.nanoClock = nanoClock;
    this.random = random;
    this.retryTimeoutNanos = retryTimeout.toNanos();
    this.totalTimeoutNanos = totalTimeout.toNanos();
    begin();
  }

  /** Restarts the call's clock. */
  void begin() {
    startNanos = nanoClock.getAsLong();
    failingSinceNanos = startNanos;
  }

  /** Makes rejections retryable, because calls of this kind have succeeded before. */
  void retryRejections() {
    retriesRejections = true;
  }

  /** Ends the call if no trusted CA has signed the server's certificate. */
  void failOnUnknownIssuer() {
    failsOnUnknownIssuer = true;
  }

  /** Records that the attempt that just failed had been transferring data for a long time. */
  void recordProgress() {
    failingSinceNanos = nanoClock.getAsLong();
  }

  /** Returns the call's remaining time, at least one millisecond. */
  Duration timeLeft() {
    return Duration.ofNanos(
        Math.max(1_000_000, totalTimeoutNanos - (nanoClock.getAsLong() - startNanos)));
  }

  /**
   * Records a failed attempt and computes the delay before the next one.
   *
   * @param failure the attempt's failure
   * @return the delay in nanoseconds
   * @throws ObjectStoreException the most informative failure, if the call must not be retried
   */
  long backoffAfter(ObjectStoreException failure) throws ObjectStoreException {
    if (failsOnUnknownIssuer && S3FailureClassifier.isUnknownIssuer(failure)) {
      throw failure;
    }
    ObjectStoreException before = last;
    // An earlier failure is more informative than a timeout.
    ObjectStoreException reported =
        before != null && S3FailureClassifier.isCallTimeout(failure) ? before : failure;
    last = reported;
    long now = nanoClock.getAsLong();
    long left =
        Math.min(
            retryTimeoutNanos - (now - failingSinceNanos), totalTimeoutNanos - (now - startNanos));
    long pause =
        switch (failure.kind()) {
          case UNREACHABLE -> pause(FIRST_PAUSE_NANOS, PAUSE_NANOS_MAX);
          case OVERLOADED -> pause(FIRST_OVERLOAD_PAUSE_NANOS, OVERLOAD_PAUSE_NANOS_MAX);
          case CORRUPT -> pauseAfterDamage(failure);
          case ACCESS_DENIED, REJECTED -> {
            boolean mayBeTransient =
                retriesRejections && S3FailureClassifier.isErrorResponse(failure);
            if (!mayBeTransient || now - failingSinceNanos > REJECTION_RETRY_NANOS_MAX) {
              throw failure;
            }
            yield pause(FIRST_OVERLOAD_PAUSE_NANOS, PAUSE_NANOS_MAX);
          }
          case NOT_FOUND, CHANGED, ARCHIVED, NO_SUCH_BUCKET, FULL, OVER_QUOTA -> throw failure;
        };
    if (pause >= left) {
      throw reported;
    }
    return pause;
  }

  private long pauseAfterDamage(ObjectStoreException failure) throws ObjectStoreException {
    if (S3FailureClassifier.isCompleteDamage(failure) && ++damagedBodies == DAMAGED_BODIES_MAX) {
      throw failure;
    }
    return pause(FIRST_PAUSE_NANOS, PAUSE_NANOS_MAX);
  }

  /**
   * Half of the delay is fixed and half is random, so that clients that failed together do not
   * retry together.
   */
  private long pause(long first, long longest) {
    long full = new ExponentialBackoff(first, longest).delay(failures++);
    return (long) (full * (1 + random.getAsDouble()) / 2);
  }
}
