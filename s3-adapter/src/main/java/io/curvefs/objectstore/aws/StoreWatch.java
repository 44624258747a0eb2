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
 * Logs when the store stops answering, every minute after that, and when it answers again. While
 * something waits and nothing is answered, it asks a small question of its own: a slow line is no
 * outage, and the end of one is noticed though nobody needs the store any more. Thread-safe.
 */
final class StoreWatch {
  private static final Logger log = LoggerFactory.getLogger(StoreWatch.class);

  /** With the question's bound and the time between two looks, an outage is told within 10 s. */
  static final Duration SILENCE_MAX = Duration.ofSeconds(3);

  static final Duration ANSWER_MAX = Duration.ofSeconds(4);

  private static final Duration REMINDER = Duration.ofMinutes(1);

  private final ObjectStoreMetrics metrics;
  private final LongSupplier nanoClock;
  private final Supplier<CompletableFuture<@Nullable ObjectStoreException>> question;

  /** Attempts that have begun and not ended. */
  @GuardedBy("this")
  private int underWay;

  /** Whether the last attempt that ended was not answered. */
  @GuardedBy("this")
  private boolean failing;

  /** When the store was last known to answer, or nothing was asked of it. */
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
   * @param question asks the store for something small, within {@link #ANSWER_MAX}; completes with
   *     why there is no answer, or with null
   */
  StoreWatch(
      ObjectStoreMetrics metrics,
      LongSupplier nanoClock,
      Supplier<CompletableFuture<@Nullable ObjectStoreException>> question) {
    this.metrics = metrics;
    this.nanoClock = nanoClock;
    this.question = question;
  }

  /** An attempt begins. */
  synchronized void begun() {
    if (underWay++ == 0 && !failing) {
      wellNanos = nanoClock.getAsLong();
    }
  }

  /**
   * An attempt has ended.
   *
   * @param failure null: well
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

  /** To be called every second; does not block. */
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
