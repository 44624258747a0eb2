package io.curvefs.metaserver.coordinator.leader;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/** When each open hold was last renewed, or first seen, in one leader term. Thread-safe. */
public final class HoldLeases {
  /** An open hold expires unless it is renewed within this time. */
  public static final Duration LEASE = Duration.ofSeconds(60);

  private final LongSupplier nanoTime;
  private final Map<HoldKey, Long> renewedAt = new ConcurrentHashMap<>();

  public record HoldKey(int fileSystem, long id) {}

  HoldLeases(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  public void renew(HoldKey hold) {
    renewedAt.put(hold, nanoTime.getAsLong());
  }

  /** Returns the open holds whose lease has run out, and forgets holds that are not open. */
  public List<HoldKey> expired(Set<HoldKey> open) {
    long now = nanoTime.getAsLong();
    renewedAt.keySet().retainAll(open);
    return open.stream()
        .filter(hold -> now - renewedAt.computeIfAbsent(hold, first -> now) > LEASE.toNanos())
        .toList();
  }
}
