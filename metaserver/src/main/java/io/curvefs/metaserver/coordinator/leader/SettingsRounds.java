package io.curvefs.metaserver.coordinator.leader;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * The rounds of one term in which hosts refresh their settings. Thread-safe.
 *
 * <p>Invariant: a host learns a round's number only after the round has begun, and fetches its
 * settings after that. So a host that has finished a round has every change that was committed
 * before it began. The numbers start at a random value, so those of other terms confirm nothing.
 */
public final class SettingsRounds {
  /** The scopes of a round, besides the id of a file system, which stands for its mounts. */
  public static final int SERVERS = -1;

  public static final int ALL_MOUNTS = 0;

  private final long base;

  @GuardedBy("this")
  private long last;

  @GuardedBy("this")
  private final Map<Integer, Long> lastByScope = new HashMap<>();

  private record Poll(int scope, CompletableFuture<Long> round) {}

  @GuardedBy("this")
  private final Set<Poll> polls = new LinkedHashSet<>();

  @GuardedBy("this")
  private final Map<Integer, Long> finishedByServer = new HashMap<>();

  SettingsRounds(long base) {
    this.base = base;
    this.last = base;
  }

  /** Begins a round, and answers the polls in its scope. */
  public long begin(int scope) {
    long round;
    List<Poll> due = new ArrayList<>();
    synchronized (this) {
      round = ++last;
      lastByScope.put(scope, round);
      for (Poll poll : polls) {
        if (lastRoundOf(poll.scope) == round) {
          due.add(poll);
        }
      }
    }
    due.forEach(poll -> poll.round.complete(round));
    return round;
  }

  @GuardedBy("this")
  private long lastRoundOf(int scope) {
    long own = lastByScope.getOrDefault(scope, 0L);
    return scope == SERVERS ? own : Math.max(own, lastByScope.getOrDefault(ALL_MOUNTS, 0L));
  }

  /** Returns the number if it is that of a round of this term, and otherwise 0. */
  public synchronized long ofThisTerm(long round) {
    return round > base && round <= last ? round : 0;
  }

  /** Returns the next round that a host must finish. The caller bounds the wait. */
  public CompletableFuture<Long> next(int scope, long finished) {
    Poll poll = new Poll(scope, new CompletableFuture<>());
    synchronized (this) {
      if (lastRoundOf(scope) > ofThisTerm(finished)) {
        return CompletableFuture.completedFuture(last);
      }
      polls.add(poll);
    }
    var unused = poll.round.whenComplete((round, failure) -> remove(poll));
    return poll.round;
  }

  private synchronized void remove(Poll poll) {
    polls.remove(poll);
  }

  public synchronized void recordServer(int server, long finished) {
    finishedByServer.merge(server, ofThisTerm(finished), Math::max);
  }

  public synchronized boolean hasServerFinished(int server, long round) {
    return finishedByServer.getOrDefault(server, 0L) >= round;
  }

  /** Answers all polls at the end of the term, so that the hosts find the next leader. */
  void end() {
    List<Poll> open;
    synchronized (this) {
      open = List.copyOf(polls);
    }
    open.forEach(poll -> poll.round.complete(0L));
  }
}
