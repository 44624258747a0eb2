package io.curvefs.objectstore;

import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Counters of one {@link ObjectStore}. They count what happens on the wire: every attempt is a
 * request, so a put that needed three attempts is three PUTs and two retries. Any thread may count
 * and read.
 */
public final class ObjectStoreMetrics {

  /** The requests that are told apart. Both ways to delete are DELETE. */
  public enum Verb {
    PUT,
    GET,
    DELETE,
    LIST,
    HEAD
  }

  /** How many attempts of one verb have begun and ended, and the time the latter took together. */
  private record Attempts(LongAdder begun, LongAdder ended, LongAdder nanos) {}

  private final Map<Verb, Attempts> attempts = new EnumMap<>(Verb.class);
  private final LongAdder retries = new LongAdder();
  private final LongAdder reissuedGets = new LongAdder();
  private final LongAdder errors = new LongAdder();
  private final LongAdder bytesSent = new LongAdder();
  private final LongAdder bytesReceived = new LongAdder();
  private final LongAdder outages = new LongAdder();

  /** {@link System#nanoTime} since when the store has not answered; null while it does. */
  private volatile @Nullable Long awaySince;

  public ObjectStoreMetrics() {
    for (Verb verb : Verb.values()) {
      attempts.put(verb, new Attempts(new LongAdder(), new LongAdder(), new LongAdder()));
    }
  }

  /** One attempt begins. */
  public void request(Verb verb) {
    of(verb).begun.increment();
  }

  /** An attempt ended, well or not, so long after its first byte was sent. */
  public void ended(Verb verb, long nanos) {
    of(verb).ended.increment();
    of(verb).nanos.add(nanos);
  }

  private Attempts of(Verb verb) {
    return Objects.requireNonNull(attempts.get(verb));
  }

  /** Attempts that have ended. */
  public long attemptsEnded(Verb verb) {
    return of(verb).ended.sum();
  }

  /** The time that the attempts which have ended took together. */
  public long nanos(Verb verb) {
    return of(verb).nanos.sum();
  }

  /** An attempt failed and another one will follow. */
  public void retry() {
    retries.increment();
  }

  /** A GET took far longer than its peers and is sent again; this is not a retry. */
  public void getReissued() {
    reissuedGets.increment();
  }

  public long reissuedGets() {
    return reissuedGets.sum();
  }

  /** A call ended in an {@link ObjectStoreException}. */
  public void error() {
    errors.increment();
  }

  /**
   * The store does not answer.
   *
   * @param sinceNanos by {@link System#nanoTime}
   */
  public void outageBegan(long sinceNanos) {
    awaySince = sinceNanos;
    outages.increment();
  }

  /** The store answers again. */
  public void outageEnded() {
    awaySince = null;
  }

  /** How often the store has stopped answering. */
  public long outages() {
    return outages.sum();
  }

  /** For how long the store has not answered now; 0 while it does. */
  public double outageSeconds() {
    Long since = awaySince;
    return since == null ? 0 : (System.nanoTime() - since) / 1e9;
  }

  /** An attempt to write this many bytes begins. */
  public void sent(long bytes) {
    bytesSent.add(bytes);
  }

  /** This many bytes of an object arrived. */
  public void received(long bytes) {
    bytesReceived.add(bytes);
  }

  /** All counters, each exact, not necessarily of the same instant. */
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
   * @param retries attempts that failed and were followed by another
   * @param errors calls that ended in an exception
   * @param bytesSent bytes of object bodies handed to attempts
   * @param bytesReceived bytes of object bodies that arrived, good or not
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
