package io.curvefs.objectstore.aws;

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
final class StoreWatch {
  private static final Logger log = LoggerFactory.getLogger(StoreWatch.class);

  /**
   * Time without a response before a probe is sent. Together with the probe timeout and the check
   * interval, an outage is reported within 10 s.
   */
  static final Duration SILENCE_MAX = Duration.ofSeconds(3);

  static final Duration ANSWER_MAX = Duration.ofSeconds(4);

  private static final Duration REMINDER = Duration.ofMinutes(1);

  private final ObjectStoreMetrics metrics;
  private final LongSupplier nanoClock;
  private final Supplier<CompletableFuture<@Nullable ObjectStoreException>> question;

  /** Number of attempts in flight. */
  @GuardedBy("this")
  private int underWay;

  /** Whether the last finished attempt found the store unreachable or overloaded. */
  @GuardedBy("this")
  private boolean failing;

  /** The last time at which the store responded or was idle. */
  @GuardedBy("this")
  private long wellNanos;

  @GuardedBy("this")
  private boolean asking;

  @GuardedBy("this")
  private boolean away;

  @GuardedBy("this")
  private long loggedNanos;

  @GuardedBy("this")
  private boolean closed;

  /**
   * Creates a monitor.
   *
   * @param question sends a small request with the timeout {@link #ANSWER_MAX}; completes with the
   *     failure, or with null on success
   */
  StoreWatch(
      ObjectStoreMetrics metrics,
      LongSupplier nanoClock,
      Supplier<CompletableFuture<@Nullable ObjectStoreException>> question) {
    this.metrics = metrics;
    this.nanoClock = nanoClock;
    this.question = question;
  }

  /** Records the start of an attempt. */
  synchronized void begun() {
    if (underWay++ == 0 && !failing) {
      wellNanos = nanoClock.getAsLong();
    }
  }

  /**
   * Records the end of an attempt.
   *
   * @param failure null on success
   */
  synchronized void ended(@Nullable ObjectStoreException failure) {
    underWay--;
    if (!isSilence(failure)) {
      answered();
    } else {
      failing = true;
    }
  }

  private static boolean isSilence(@Nullable ObjectStoreException failure) {
    return failure != null
        && (failure.kind() == Kind.UNREACHABLE || failure.kind() == Kind.OVERLOADED);
  }

  @GuardedBy("this")
  private void answered() {
    failing = false;
    if (away) {
      away = false;
      metrics.outageEnded();
      log.info("the object store is responding again after {} s", seconds());
    }
    wellNanos = nanoClock.getAsLong();
  }

  @GuardedBy("this")
  private long seconds() {
    return Duration.ofNanos(nanoClock.getAsLong() - wellNanos).toSeconds();
  }

  /** Probes the store if an outage is suspected. Must be called every second. Does not block. */
  void look() {
    synchronized (this) {
      boolean suspicious =
          away
              || ((underWay > 0 || failing)
                  && nanoClock.getAsLong() - wellNanos >= SILENCE_MAX.toNanos());
      if (!suspicious || asking || closed) {
        return;
      }
      asking = true;
    }
    question.get().whenComplete((failure, bug) -> heard(failure));
  }

  private synchronized void heard(@Nullable ObjectStoreException failure) {
    asking = false;
    if (!isSilence(failure)) {
      answered();
    } else if (failure != null
        && !closed
        && (!away || nanoClock.getAsLong() - loggedNanos >= REMINDER.toNanos())) {
      if (!away) {
        away = true;
        metrics.outageBegan(wellNanos);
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
