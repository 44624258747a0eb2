package io.curvefs.objectstore.s3;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs when the store stops responding, every minute during the outage, and when it recovers. If
 * requests are waiting and no response arrives, it sends a small probe. The probe distinguishes a
 * slow link from an outage, and detects recovery even when the store is no longer in use.
 * Thread-safe.
 */
final class S3OutageMonitor {
  private static final Logger log = LoggerFactory.getLogger(S3OutageMonitor.class);

  /**
   * Time without a response before a probe is sent. Together with the probe timeout and the check
   * interval, an outage is reported within 10 s.
   */
  static final Duration PROBE_AFTER = Duration.ofSeconds(3);

  static final Duration PROBE_TIMEOUT = Duration.ofSeconds(4);

  private static final Duration REMINDER = Duration.ofMinutes(1);

  private final ObjectStoreMetrics metrics;
  private final LongSupplier nanoClock;
  private final Supplier<CompletableFuture<@Nullable ObjectStoreException>> probe;

  @GuardedBy("this")
  private int inFlight;

  /** Whether the last finished attempt found the store unreachable or overloaded. */
  @GuardedBy("this")
  private boolean failing;

  /** The last time at which the store responded or was idle. */
  @GuardedBy("this")
  private long lastHealthyNanos;

  @GuardedBy("this")
  private boolean probing;

  @GuardedBy("this")
  private boolean inOutage;

  @GuardedBy("this")
  private long loggedNanos;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates a monitor.
   *
   * @param probe sends a small request with the timeout {@link #PROBE_TIMEOUT}; completes with the
   *     failure, or with null on success
   */
  S3OutageMonitor(
      ObjectStoreMetrics metrics,
      LongSupplier nanoClock,
      Supplier<CompletableFuture<@Nullable ObjectStoreException>> probe) {
    this.metrics = metrics;
    this.nanoClock = nanoClock;
    this.probe = probe;
  }

  synchronized void attemptStarted() {
    if (inFlight++ == 0 && !failing) {
      lastHealthyNanos = nanoClock.getAsLong();
    }
  }

  /** Records the end of an attempt. The failure is null on success. */
  synchronized void attemptFinished(@Nullable ObjectStoreException failure) {
    inFlight--;
    record(failure);
    if (!indicatesOutage(failure)) {
      markHealthy();
    } else {
      failing = true;
    }
  }

  private void record(@Nullable ObjectStoreException failure) {
    if (failure != null && failure.kind() != Kind.NOT_FOUND && failure.kind() != Kind.CHANGED) {
      metrics.failedAttempt().record(String.valueOf(failure.getMessage()));
    }
  }

  private static boolean indicatesOutage(@Nullable ObjectStoreException failure) {
    return failure != null
        && (failure.kind() == Kind.UNREACHABLE || failure.kind() == Kind.OVERLOADED);
  }

  @GuardedBy("this")
  private void markHealthy() {
    failing = false;
    if (inOutage) {
      inOutage = false;
      metrics.outageEnded();
      log.info("the object store is responding again after {} s", seconds());
    }
    lastHealthyNanos = nanoClock.getAsLong();
  }

  @GuardedBy("this")
  private long seconds() {
    return Duration.ofNanos(nanoClock.getAsLong() - lastHealthyNanos).toSeconds();
  }

  /** Probes the store if an outage is suspected. Must be called every second. Does not block. */
  void check() {
    synchronized (this) {
      boolean suspicious =
          inOutage
              || ((inFlight > 0 || failing)
                  && nanoClock.getAsLong() - lastHealthyNanos >= PROBE_AFTER.toNanos());
      if (!suspicious || probing || closed) {
        return;
      }
      probing = true;
    }
    probe.get().whenComplete((failure, bug) -> onProbeResult(failure));
  }

  private synchronized void onProbeResult(@Nullable ObjectStoreException failure) {
    probing = false;
    if (indicatesOutage(failure)) {
      record(failure);
    }
    if (!indicatesOutage(failure)) {
      markHealthy();
    } else if (failure != null
        && !closed
        && (!inOutage || nanoClock.getAsLong() - loggedNanos >= REMINDER.toNanos())) {
      if (!inOutage) {
        inOutage = true;
        metrics.outageBegan(lastHealthyNanos);
      }
      loggedNanos = nanoClock.getAsLong();
      log.warn(
          "the object store has not responded for {} s; requests that need it are waiting: {}",
          seconds(),
          failure.getMessage());
    }
  }

  synchronized void close() {
    closed = true;
  }
}
