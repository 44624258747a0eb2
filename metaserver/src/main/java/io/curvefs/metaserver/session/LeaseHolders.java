package io.curvefs.metaserver.session;

import io.curvefs.id.SessionId;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The sessions that have a lease in one leader term. Invariant: a session has at most one holder,
 * which is found by its lease number until it is removed, and never afterwards. Not thread-safe.
 */
final class LeaseHolders {
  private final Map<SessionId, LeaseHolder> bySession = new HashMap<>();

  private final Map<Long, LeaseHolder> byLease = new HashMap<>();

  void add(LeaseHolder holder) {
    bySession.put(holder.session, holder);
    byLease.put(holder.lease, holder);
  }

  @Nullable LeaseHolder get(SessionId session) {
    return bySession.get(session);
  }

  @Nullable LeaseHolder withLease(long lease) {
    return byLease.get(lease);
  }

  Collection<LeaseHolder> all() {
    return bySession.values();
  }

  void remove(LeaseHolder holder) {
    bySession.remove(holder.session);
    byLease.remove(holder.lease);
  }

  void clear() {
    bySession.clear();
    byLease.clear();
  }
}
