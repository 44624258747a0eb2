package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The TCP sessions to one server, and the bytes in flight on each. Invariant: once there is a
 * session, there is always one, and a session that is in use is never removed. Thread-safe.
 */
final class MemcachedSessions {
  @GuardedBy("this")
  private final Map<SharedReactorSession, Long> bytesInFlight = new LinkedHashMap<>();

  /** Falls to the current number if the server has no room for more. */
  @GuardedBy("this")
  private int countMax;

  @GuardedBy("this")
  private boolean growing;

  MemcachedSessions(int countMax) {
    this.countMax = countMax;
  }

  /**
   * Returns whether the caller is to open another session, because each has at least a part in
   * flight. It must then call {@link #endGrowth}.
   */
  synchronized boolean beginGrowth() {
    if (growing
        || bytesInFlight.size() >= countMax
        || bytesInFlight.values().stream().anyMatch(bytes -> bytes < MemcachedPartLayout.BYTES)) {
      return false;
    }
    growing = true;
    return true;
  }

  /**
   * @param opened null if the caller could not open a session; no more are then tried
   */
  synchronized void endGrowth(@Nullable SharedReactorSession opened) {
    growing = false;
    if (opened == null) {
      countMax = bytesInFlight.size();
    } else {
      add(opened);
    }
  }

  synchronized void add(SharedReactorSession session) {
    bytesInFlight.put(session, 0L);
  }

  /**
   * Charges the least loaded session, and returns it.
   *
   * @param bytes 1 or more
   */
  synchronized SharedReactorSession acquire(long bytes) {
    SharedReactorSession least =
        Collections.min(bytesInFlight.entrySet(), Map.Entry.comparingByValue()).getKey();
    bytesInFlight.merge(least, bytes, Long::sum);
    return least;
  }

  /** Charges one byte to each session that is in use, and returns those. */
  synchronized List<SharedReactorSession> acquireBusy() {
    bytesInFlight.replaceAll((session, bytes) -> bytes == 0 ? 0 : bytes + 1);
    return bytesInFlight.entrySet().stream()
        .filter(entry -> entry.getValue() > 0)
        .map(Map.Entry::getKey)
        .toList();
  }

  synchronized void release(SharedReactorSession session, long bytes) {
    bytesInFlight.merge(session, -bytes, Long::sum);
  }

  /** Removes the idle sessions that have closed. Returns whether all remaining ones are open. */
  synchronized boolean removeClosed() {
    if (bytesInFlight.keySet().stream().allMatch(SharedReactorSession::isClosed)) {
      return false;
    }
    bytesInFlight.entrySet().removeIf(entry -> entry.getKey().isClosed() && entry.getValue() == 0);
    return bytesInFlight.keySet().stream().noneMatch(SharedReactorSession::isClosed);
  }

  synchronized List<SharedReactorSession> all() {
    return List.copyOf(bytesInFlight.keySet());
  }
}
