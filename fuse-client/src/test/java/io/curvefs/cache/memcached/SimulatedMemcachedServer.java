package io.curvefs.cache.memcached;

import java.time.InstantSource;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.OptionalLong;

/**
 * A model of memcached without an SSD: one LRU queue of blocks that ignores an item's first hit.
 * The parts of a block stay or go together, and admission records take no space.
 */
public final class SimulatedMemcachedServer implements MemcachedAdmission.Server {
  private record Item(int bytes, long usedMillis, boolean wasFetched) {}

  private record Expiring(long value, long expiryMillis) {}

  private final long capacityBytes;
  private final InstantSource clock;

  /** By the block's hash; the next victim is first. */
  private final Map<Long, Item> items = new LinkedHashMap<>();

  private final Map<String, Expiring> records = new HashMap<>();
  private long usedBytes;
  private boolean isFull;

  public SimulatedMemcachedServer(long capacityBytes, InstantSource clock) {
    this.capacityBytes = capacityBytes;
    this.clock = clock;
  }

  public long usedBytes() {
    return usedBytes;
  }

  /** Returns whether the read is a hit. */
  boolean read(long hash) {
    Item item = items.get(hash);
    if (item == null) {
      return false;
    }
    if (item.wasFetched) {
      items.remove(hash);
    }
    items.put(hash, new Item(item.bytes, item.wasFetched ? clock.millis() : item.usedMillis, true));
    return true;
  }

  /** Stores a block that is absent. */
  void store(long hash, int bytes) {
    items.put(hash, new Item(bytes, clock.millis(), false));
    usedBytes += bytes;
    isFull |= usedBytes + bytes > capacityBytes;
    Iterator<Item> victims = items.values().iterator();
    while (usedBytes > capacityBytes) {
      usedBytes -= victims.next().bytes;
      victims.remove();
    }
  }

  @Override
  public long capacityBytes() {
    return capacityBytes;
  }

  @Override
  public OptionalLong victimIdleMillis() {
    return isFull
        ? OptionalLong.of(clock.millis() - items.values().iterator().next().usedMillis)
        : OptionalLong.empty();
  }

  @Override
  public OptionalLong get(String key) {
    Expiring found = records.get(key);
    return found != null && found.expiryMillis > clock.millis()
        ? OptionalLong.of(found.value)
        : OptionalLong.empty();
  }

  @Override
  public void set(String key, long value, int ttlSeconds) {
    records.put(key, new Expiring(value, clock.millis() + 1000L * ttlSeconds));
  }
}
