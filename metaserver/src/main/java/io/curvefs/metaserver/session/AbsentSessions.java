package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.SessionId;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Decides, for one leader term, when the removed files of an absent session are released. Each
 * leader measures the whole retention itself, so neither an election nor a wrong clock shortens it.
 * Thread-safe.
 */
public final class AbsentSessions {
  /** A session, with the file system in which it holds files. */
  public record Holder(int fileSystem, SessionId session) {}

  @GuardedBy("this")
  private final Map<Holder, Long> seenSince = new LinkedHashMap<>();

  @GuardedBy("this")
  private final Set<Holder> returned = new LinkedHashSet<>();

  /** Records that an orphan is kept for a holder, and returns whether that is news. */
  public synchronized boolean onHolding(Holder holder, long nowNanos) {
    return seenSince.putIfAbsent(holder, nowNanos) == null;
  }

  /** Records that a mount has reported its open files in a later session. */
  public synchronized void onReturned(Holder holder) {
    returned.add(holder);
  }

  /** Returns the holders to release. One whose mount has returned may not have expired here yet. */
  public synchronized List<Holder> due(long nowNanos, Duration retention) {
    Set<Holder> due = new LinkedHashSet<>(returned);
    seenSince.forEach(
        (holder, since) -> {
          if (nowNanos - since >= retention.toNanos()) {
            due.add(holder);
          }
        });
    return List.copyOf(due);
  }

  public synchronized void forget(Holder holder) {
    seenSince.remove(holder);
    returned.remove(holder);
  }
}
