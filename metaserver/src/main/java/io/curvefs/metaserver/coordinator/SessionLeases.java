package io.curvefs.metaserver.coordinator;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Client;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * When each session was last heard of, as the coordinator's leader knows it. A new leader gives
 * every session a whole lease: an expiry comes late, never early. Thread-safe.
 */
final class SessionLeases {
  private final Duration lease;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final Map<SessionId, Long> heard = new HashMap<>();

  /** What each session has said last in this term. */
  @GuardedBy("this")
  private final Map<SessionId, Client> said = new HashMap<>();

  /** Sessions that are being closed: no beat saves them. */
  @GuardedBy("this")
  private final Set<SessionId> over = new HashSet<>();

  @GuardedBy("this")
  private long lookedAt;

  /**
   * @param nanoTime the monotonic clock, {@link System#nanoTime} outside of tests
   */
  SessionLeases(Duration lease, LongSupplier nanoTime, Collection<SessionId> live) {
    this.lease = lease;
    this.nanoTime = nanoTime;
    this.lookedAt = nanoTime.getAsLong();
    live.forEach(this::begin);
  }

  synchronized void begin(SessionId session) {
    heard.put(session, nanoTime.getAsLong());
  }

  /**
   * Gives a session that was heard of a whole lease again.
   *
   * @return false when it is over
   */
  synchronized boolean renew(SessionId session) {
    return !over.contains(session) && heard.replace(session, nanoTime.getAsLong()) != null;
  }

  /**
   * The session is going to be closed, unless it has been heard of since it was {@link #expired}.
   *
   * @return whether it is over; {@link #renew} says so too from now on
   */
  synchronized boolean expire(SessionId session) {
    Long at = heard.get(session);
    if (at != null && hasRunOut(at, nanoTime.getAsLong())) {
      over.add(session);
    }
    return over.contains(session);
  }

  /**
   * @param news its routing, journal and asker
   */
  synchronized void said(SessionId session, Client news) {
    if (heard.containsKey(session)) {
      said.put(session, news);
    }
  }

  /** What is known of a session in this term. */
  synchronized Client.Builder describe(SessionId session) {
    long now = nanoTime.getAsLong();
    return said.getOrDefault(session, Client.getDefaultInstance()).toBuilder()
        .setSilentMillis(Duration.ofNanos(now - heard.getOrDefault(session, now)).toMillis());
  }

  /** Whether all of them have the routing of an epoch, or a later one. */
  synchronized boolean haveHeard(Collection<SessionId> sessions, long epoch) {
    for (SessionId session : sessions) {
      if (said.getOrDefault(session, Client.getDefaultInstance()).getRoutingEpoch() < epoch) {
        return false;
      }
    }
    return true;
  }

  /** The session is closed. */
  synchronized void end(SessionId session) {
    heard.remove(session);
    said.remove(session);
    over.remove(session);
  }

  synchronized int count() {
    return heard.size();
  }

  private boolean hasRunOut(long at, long now) {
    return now - at > lease.toNanos();
  }

  /**
   * Those whose lease has run out. To be asked every second: when this process was stopped for
   * long, nobody could be heard of, and that time does not count.
   */
  synchronized List<SessionId> expired() {
    long now = nanoTime.getAsLong();
    long unheard = now - lookedAt;
    lookedAt = now;
    if (unheard > lease.toNanos() / 2) {
      heard.replaceAll((session, at) -> Math.min(now, at + unheard));
    }
    return heard.entrySet().stream()
        .filter(entry -> hasRunOut(entry.getValue(), now))
        .map(Map.Entry::getKey)
        .toList();
  }
}
