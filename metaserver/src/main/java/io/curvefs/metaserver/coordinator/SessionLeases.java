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
 * Tracks each session's last heartbeat on the coordinator's leader. A new leader gives every
 * session a full lease, so a session may expire late but never early. Thread-safe.
 */
final class SessionLeases {
  private final Duration lease;
  private final LongSupplier nanoTime;

  @GuardedBy("this")
  private final Map<SessionId, Long> heard = new HashMap<>();

  /** The latest status reported by each session in this term. */
  @GuardedBy("this")
  private final Map<SessionId, Client> said = new HashMap<>();

  /** Sessions that are being closed. A heartbeat no longer renews them. */
  @GuardedBy("this")
  private final Set<SessionId> over = new HashSet<>();

  @GuardedBy("this")
  private long lookedAt;

  /**
   * Starts a full lease for each live session.
   *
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
   * Renews a session's full lease after a heartbeat.
   *
   * @return false if the session has ended or is being closed
   */
  synchronized boolean renew(SessionId session) {
    return !over.contains(session) && heard.replace(session, nanoTime.getAsLong()) != null;
  }

  /**
   * Marks the session as closing, unless a heartbeat has arrived since {@link #expired} returned
   * it.
   *
   * @return whether the session is closing; if so, {@link #renew} returns false from now on
   */
  synchronized boolean expire(SessionId session) {
    Long at = heard.get(session);
    if (at != null && hasRunOut(at, nanoTime.getAsLong())) {
      over.add(session);
    }
    return over.contains(session);
  }

  /**
   * Records the status that a session has reported.
   *
   * @param news the session's routing epoch, journal and caller identity
   */
  synchronized void said(SessionId session, Client news) {
    if (heard.containsKey(session)) {
      said.put(session, news);
    }
  }

  /** Returns the session's status as reported in this term. */
  synchronized Client.Builder describe(SessionId session) {
    long now = nanoTime.getAsLong();
    return said.getOrDefault(session, Client.getDefaultInstance()).toBuilder()
        .setSilentMillis(Duration.ofNanos(now - heard.getOrDefault(session, now)).toMillis());
  }

  /** Returns whether all given sessions have the routing of the given epoch or a later one. */
  synchronized boolean haveHeard(Collection<SessionId> sessions, long epoch) {
    for (SessionId session : sessions) {
      if (said.getOrDefault(session, Client.getDefaultInstance()).getRoutingEpoch() < epoch) {
        return false;
      }
    }
    return true;
  }

  /** Removes a closed session. */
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
   * Returns the sessions whose lease has expired. Must be called every second: a long gap between
   * calls means that this process was paused and could not receive heartbeats, so the gap is not
   * counted.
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
