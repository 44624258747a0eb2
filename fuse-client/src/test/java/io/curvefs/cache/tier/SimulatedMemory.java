package io.curvefs.cache.tier;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.mount.options.MemoryBudget;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A model of the memory tier: a read-ahead buffer, and an LRU cache for the other blocks. */
final class SimulatedMemory {
  private static final class Reservation {
    @Nullable Long arrivalNanos;
    long readBytes;
  }

  private final MemoryBudget budget;
  private final Map<SliceBlockId, Reservation> reserved = new HashMap<>();

  /** The arrival time of each block, least recently used first. */
  private final Map<SliceBlockId, Long> cached = new LinkedHashMap<>(16, 0.75f, true);

  private long reservedBytes;
  private long cachedBytes;

  SimulatedMemory(MemoryBudget budget) {
    this.budget = budget;
  }

  /** Returns when the block's load ends or ended; null if it is absent. */
  @Nullable Long arrivalNanos(SliceBlockId id) {
    Reservation reservation = reserved.get(id);
    return reservation != null ? reservation.arrivalNanos : cached.get(id);
  }

  void put(SliceBlockId id, long arrivalNanos) {
    Reservation reservation = reserved.get(id);
    if (reservation != null) {
      reservation.arrivalNanos = arrivalNanos;
    } else if (cached.put(id, arrivalNanos) == null) {
      cachedBytes += id.length();
      Iterator<SliceBlockId> victims = cached.keySet().iterator();
      while (cachedBytes > budget.cacheBytes()) {
        cachedBytes -= victims.next().length();
        victims.remove();
      }
    }
  }

  boolean isReserved(SliceBlockId id) {
    return reserved.containsKey(id);
  }

  boolean tryReserve(SliceBlockId id) {
    if (!isReserved(id) && reservedBytes + id.length() <= budget.readAheadBytes()) {
      reserved.put(id, new Reservation());
      reservedBytes += id.length();
    }
    return isReserved(id);
  }

  void recordConsumed(SliceBlockId id, int bytes) {
    Reservation reservation = reserved.get(id);
    if (reservation != null) {
      reservation.readBytes += bytes;
      if (reservation.readBytes >= id.length()) {
        release(id);
      }
    }
  }

  void release(SliceBlockId id) {
    Reservation reservation = reserved.remove(id);
    if (reservation != null) {
      reservedBytes -= id.length();
      if (reservation.arrivalNanos != null) {
        put(id, reservation.arrivalNanos);
      }
    }
  }
}
