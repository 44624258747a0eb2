package io.curvefs.metaserver.coordinator.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.Client;
import io.curvefs.proto.JournalHolders;
import io.curvefs.proto.MountWorker;
import io.curvefs.proto.Session;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongSupplier;

/**
 * Tracks each session's last heartbeat on the coordinator's leader. A new leader gives every
 * session a full lease, so a session may expire late but never early. Thread-safe.
 */
public final class SessionLeases {
  private final Duration lease;
  private final LongSupplier nanoTime;

  /** Sessions of earlier terms. Their mounts may count on the longest possible lease. */
  private final Set<SessionId> inherited;

  @GuardedBy("this")
  private final Map<SessionId, Long> lastHeartbeat = new HashMap<>();

  /** The latest status reported by each session in this term. */
  @GuardedBy("this")
  private final Map<SessionId, Client> reportedStatus = new HashMap<>();

  /** The last of the {@link SettingsRounds} that each session has finished. */
  @GuardedBy("this")
  private final Map<SessionId, Long> settingsRounds = new HashMap<>();

  /** Sessions that are being closed. A heartbeat no longer renews them. */
  @GuardedBy("this")
  private final Set<SessionId> closing = new HashSet<>();

  /**
   * Starts a full lease for each live session.
   *
   * @param nanoTime a monotonic clock that stops while this server cannot receive heartbeats
   */
  SessionLeases(Duration lease, LongSupplier nanoTime, Collection<SessionId> live) {
    this.lease = lease;
    this.inherited = Set.copyOf(live);
    this.nanoTime = nanoTime;
    live.forEach(this::begin);
  }

  public synchronized void begin(SessionId session) {
    lastHeartbeat.put(session, nanoTime.getAsLong());
  }

  /**
   * Renews a session's full lease after a heartbeat.
   *
   * @return false if the session has ended or is being closed
   */
  public synchronized boolean renew(SessionId session) {
    return !closing.contains(session)
        && lastHeartbeat.replace(session, nanoTime.getAsLong()) != null;
  }

  /**
   * Marks the session as closing, unless a heartbeat has arrived since {@link #expired} returned
   * it.
   *
   * @return whether the session is closing; if so, {@link #renew} returns false from now on
   */
  public synchronized boolean expire(SessionId session) {
    Long at = lastHeartbeat.get(session);
    if (at != null && hasExpired(session, at, nanoTime.getAsLong())) {
      closing.add(session);
    }
    return closing.contains(session);
  }

  /**
   * Records the status that a session has reported.
   *
   * @param status the session's routing epoch, journal, job loads and caller identity
   */
  public synchronized void recordStatus(SessionId session, Client status) {
    if (lastHeartbeat.containsKey(session)) {
      Client before = reportedStatus.getOrDefault(session, status);
      reportedStatus.put(
          session,
          before.hasJournal() && !status.hasJournal() // a new worker has yet to open the journal
              ? status.toBuilder().setJournal(before.getJournal()).build()
              : status);
    }
  }

  /** Returns the write-back journals that the live sessions have reported in this term. */
  public synchronized JournalHolders journals(List<Session> live) {
    JournalHolders.Builder holders = JournalHolders.newBuilder();
    Set<Integer> unknown = new TreeSet<>();
    for (Session session : live) {
      Client status = reportedStatus.get(new SessionId(session.getId()));
      if (status == null) {
        unknown.add(session.getFileSystem());
      } else if (status.hasJournal()) {
        holders.addSessions(session.getId()).addAllWriters(status.getJournal().getWritersList());
      }
    }
    return holders.addAllUnknownFileSystems(unknown).build();
  }

  /** Returns the session's status as reported in this term. */
  public synchronized Client.Builder describe(SessionId session) {
    long now = nanoTime.getAsLong();
    return reportedStatus.getOrDefault(session, Client.getDefaultInstance()).toBuilder()
        .setHeartbeatAgeMillis(
            Duration.ofNanos(now - lastHeartbeat.getOrDefault(session, now)).toMillis());
  }

  /** Returns a stored session with the host, pid and version of the process that uses it now. */
  public synchronized Session withCurrentWorker(Session stored) {
    Client status = reportedStatus.get(new SessionId(stored.getId()));
    if (status == null || !status.hasWorker()) {
      return stored;
    }
    MountWorker worker = status.getWorker();
    return stored.toBuilder()
        .setHost(worker.getHost())
        .setPid(worker.getPid())
        .setVersion(worker.getVersion())
        .setCsiVolume(worker.getCsiVolume())
        .setSite(worker.getSite())
        .setInlineBlocks(true)
        .setFollowsSplits(true)
        .build();
  }

  /** Returns whether all given sessions have the routing of the given epoch or a later one. */
  public synchronized boolean allHaveRoutingEpoch(Collection<SessionId> sessions, long epoch) {
    for (SessionId session : sessions) {
      if (reportedStatus.getOrDefault(session, Client.getDefaultInstance()).getRoutingEpoch()
          < epoch) {
        return false;
      }
    }
    return true;
  }

  public synchronized void recordSettingsRound(SessionId session, long round) {
    if (lastHeartbeat.containsKey(session)) {
      settingsRounds.merge(session, round, Math::max);
    }
  }

  public synchronized long settingsRound(SessionId session) {
    return settingsRounds.getOrDefault(session, 0L);
  }

  public synchronized void end(SessionId session) {
    settingsRounds.remove(session);
    lastHeartbeat.remove(session);
    reportedStatus.remove(session);
    closing.remove(session);
  }

  synchronized int count() {
    return lastHeartbeat.size();
  }

  private boolean hasExpired(SessionId session, long at, long now) {
    Duration period = inherited.contains(session) ? LeasePeriods.DEFAULT.session() : lease;
    return now - at > period.toNanos();
  }

  /** Returns the sessions whose lease has expired. */
  public synchronized List<SessionId> expired() {
    long now = nanoTime.getAsLong();
    return lastHeartbeat.entrySet().stream()
        .filter(entry -> hasExpired(entry.getKey(), entry.getValue(), now))
        .map(Map.Entry::getKey)
        .toList();
  }
}
