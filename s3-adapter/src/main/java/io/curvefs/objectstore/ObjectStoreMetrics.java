package io.curvefs.objectstore;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.runtime.flow.RecentFailure;
import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.DoubleAdder;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Counters of one {@link ObjectStore}, at the wire level: every attempt is a request, so a put that
 * needed three attempts counts as three PUTs and two retries. Thread-safe.
 */
public final class ObjectStoreMetrics {

  /**
   * The request types that are counted separately. Single and batch deletes both count as DELETE.
   */
  public enum Verb {
    PUT,
    GET,
    DELETE,
    LIST,
    HEAD
  }

  /**
   * The numbers of started and finished attempts of one verb, and the total duration of the
   * finished ones.
   */
  private record AttemptCounters(
      LongAdder begun, LongAdder ended, LongAdder nanos, LongAdder reissued) {}

  private final Map<Verb, AttemptCounters> attempts = new EnumMap<>(Verb.class);
  private final LongAdder retries = new LongAdder();
  private final LongAdder throttled = new LongAdder();
  private final LongAdder errors = new LongAdder();
  private final LongAdder bytesSent = new LongAdder();
  private final LongAdder bytesReceived = new LongAdder();
  private final LongAdder unverified = new LongAdder();
  private final LongAdder outages = new LongAdder();
  private final TransferTime downloads = new TransferTime(System::nanoTime);
  private final RecentFailure failedAttempt = new RecentFailure(System::nanoTime);
  private final DoubleAdder downloadLimitWaitSeconds = new DoubleAdder();

  /** The {@link System#nanoTime} at which the current outage began; null if there is none. */
  private volatile @Nullable Long outageStartNanos;

  /** Can exceed 1, because a file system's sources share the counters of its own bucket. */
  @GuardedBy("this")
  private int storesInOutage;

  public ObjectStoreMetrics() {
    for (Verb verb : Verb.values()) {
      attempts.put(
          verb,
          new AttemptCounters(new LongAdder(), new LongAdder(), new LongAdder(), new LongAdder()));
    }
  }

  /** Counts the start of an attempt. */
  public void request(Verb verb) {
    of(verb).begun.increment();
  }

  /**
   * Counts the end of an attempt, successful or not, with its duration since its first byte was
   * sent.
   */
  public void ended(Verb verb, long nanos) {
    of(verb).ended.increment();
    of(verb).nanos.add(nanos);
  }

  private AttemptCounters of(Verb verb) {
    return Objects.requireNonNull(attempts.get(verb));
  }

  public long attemptsEnded(Verb verb) {
    return of(verb).ended.sum();
  }

  /** Returns the total duration of the finished attempts. */
  public long nanos(Verb verb) {
    return of(verb).nanos.sum();
  }

  /** Counts a failed attempt that will be retried. */
  public void retry() {
    retries.increment();
  }

  /**
   * Counts a request that is reissued because it took far longer than comparable ones. This is not
   * a retry.
   */
  public void countReissued(Verb verb) {
    of(verb).reissued.increment();
  }

  public long reissuedGets() {
    return of(Verb.GET).reissued.sum();
  }

  public long reissuedPuts() {
    return of(Verb.PUT).reissued.sum();
  }

  /** Counts a response that asks the client to slow down. */
  public void countThrottled() {
    throttled.increment();
  }

  public long throttled() {
    return throttled.sum();
  }

  /** Counts a call that failed with an {@link ObjectStoreException}. */
  public void error() {
    errors.increment();
  }

  /** Returns the latest failure of an attempt or a probe, other than that of a missing object. */
  public RecentFailure failedAttempt() {
    return failedAttempt;
  }

  /** Records that the store has not responded since a {@link System#nanoTime} value. */
  public synchronized void outageBegan(long sinceNanos) {
    if (storesInOutage++ == 0) {
      outageStartNanos = sinceNanos;
    }
    outages.increment();
  }

  /** Records that the store is responding again. */
  public synchronized void outageEnded() {
    if (--storesInOutage == 0) {
      outageStartNanos = null;
    }
  }

  public long outages() {
    return outages.sum();
  }

  /** Returns the duration of the current outage; 0 if there is none. */
  public double outageSeconds() {
    Long since = outageStartNanos;
    return since == null ? 0 : (System.nanoTime() - since) / 1e9;
  }

  /** Counts the bytes of an upload attempt when it starts. */
  public void sent(long bytes) {
    bytesSent.add(bytes);
  }

  /** Counts received bytes of an object. */
  public void received(long bytes) {
    bytesReceived.add(bytes);
  }

  /** Counts the read of a whole object that has lost its checksum. */
  public void countUnverified() {
    unverified.increment();
  }

  public long unverifiedReads() {
    return unverified.sum();
  }

  /** Returns the time spent receiving the bodies of GETs, after their headers. */
  public TransferTime downloads() {
    return downloads;
  }

  /** Counts the time for which a bandwidth limit delayed a GET. */
  public void waitedForDownloadLimit(long nanos) {
    downloadLimitWaitSeconds.add((double) nanos / 1e9);
  }

  public double downloadLimitWaitSeconds() {
    return downloadLimitWaitSeconds.sum();
  }

  /** Returns all counters. Each is exact, but they are not read atomically as a set. */
  public Snapshot snapshot() {
    return new Snapshot(
        of(Verb.PUT).begun.sum(),
        of(Verb.GET).begun.sum(),
        of(Verb.DELETE).begun.sum(),
        of(Verb.LIST).begun.sum(),
        of(Verb.HEAD).begun.sum(),
        retries.sum(),
        errors.sum(),
        bytesSent.sum(),
        bytesReceived.sum());
  }

  /**
   * The counters since the store was opened.
   *
   * @param retries failed attempts that were retried
   * @param errors calls that ended in an exception
   * @param bytesSent object bytes submitted in upload attempts
   * @param bytesReceived object bytes received, whether valid or not
   */
  public record Snapshot(
      long puts,
      long gets,
      long deletes,
      long lists,
      long heads,
      long retries,
      long errors,
      long bytesSent,
      long bytesReceived) {}
}
