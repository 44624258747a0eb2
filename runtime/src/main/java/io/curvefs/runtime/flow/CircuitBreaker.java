package io.curvefs.runtime.flow;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps callers away from a failing resource. The breaker opens after several consecutive errors,
 * then allows one probe per interval until an operation succeeds. Thread-safe.
 */
public final class CircuitBreaker {
  /** Consecutive errors that open the breaker. */
  public static final int ERRORS_MAX = 3;

  private static final Logger log = LoggerFactory.getLogger(CircuitBreaker.class);

  private final String resource;
  private final Duration retryAfter;
  private final InstantSource clock;

  /** Written under the lock and read without it: a stale value only allows one more operation. */
  private volatile int errors;

  /** The time of the last error or probe. */
  @GuardedBy("this")
  private Instant openSince = Instant.MIN;

  /**
   * @param resource names the guarded resource in the log
   * @param retryAfter the interval between probes
   */
  public CircuitBreaker(String resource, Duration retryAfter, InstantSource clock) {
    this.resource = resource;
    this.retryAfter = retryAfter;
    this.clock = clock;
  }

  /** Whether the caller may use the resource. If so, the caller must report the outcome. */
  public boolean tryAcquire() {
    return errors < ERRORS_MAX || tryProbe();
  }

  /** Whether {@link #tryAcquire} would succeed now. Does not use up a probe. */
  public boolean isAvailable() {
    return errors < ERRORS_MAX || isProbeDue(clock.instant());
  }

  private synchronized boolean isProbeDue(Instant now) {
    boolean clockWentBack = now.isBefore(openSince);
    return clockWentBack || !now.isBefore(openSince.plus(retryAfter));
  }

  private synchronized boolean tryProbe() {
    Instant now = clock.instant();
    if (isProbeDue(now)) {
      openSince = now; // one probe per interval
      return true;
    }
    return false;
  }

  /** Whether the last reported operation failed. */
  public boolean hasFailed() {
    return errors > 0;
  }

  /** Reports a success, which closes the breaker. */
  public void succeeded() {
    if (errors > 0) {
      reset();
    }
  }

  private synchronized void reset() {
    if (errors >= ERRORS_MAX) {
      log.info("{} works again", resource);
    }
    errors = 0;
  }

  /** Reports an error. */
  @SuppressWarnings("NonAtomicVolatileUpdate") // guarded by the lock
  public synchronized void failed(Throwable cause) {
    errors = Math.min(errors + 1, ERRORS_MAX + 1);
    openSince = clock.instant();
    if (errors == ERRORS_MAX) {
      log.warn(
          "{} failed {} times in a row and is out of service; next try in {} s: {}",
          resource,
          errors,
          retryAfter.toSeconds(),
          cause.toString());
    }
  }
}
