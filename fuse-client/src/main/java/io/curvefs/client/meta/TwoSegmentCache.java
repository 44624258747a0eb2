package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A cache with two segments: a frequency-based main segment, and a FIFO segment for directory
 * listing results that have not been used yet. Those results are used once, soon and in order, so a
 * frequency-based cache would not admit them. Thread-safe.
 */
final class TwoSegmentCache<K, V> {
  private final Cache<K, V> used;
  private final int listedMax;
  private final BinaryOperator<V> newest;
  private final Predicate<V> isExpired;

  /** Oldest first. */
  @GuardedBy("listed")
  private final Map<K, V> listed = new LinkedHashMap<>();

  /**
   * Creates an empty cache.
   *
   * @param newest chooses between a cached value and a later one
   * @param isExpired whether a listing result has expired
   */
  TwoSegmentCache(int usedMax, int listedMax, BinaryOperator<V> newest, Predicate<V> isExpired) {
    this.used = Caffeine.newBuilder().maximumSize(usedMax).build();
    this.listedMax = listedMax;
    this.newest = newest;
    this.isExpired = isExpired;
  }

  /** Returns the value without promoting it to the main segment, or null on a miss. */
  @Nullable V peek(K key) {
    V known = used.getIfPresent(key);
    if (known != null) {
      return known;
    }
    synchronized (listed) {
      return listed.get(key);
    }
  }

  /** Returns the value and promotes it to the main segment, or returns null on a miss. */
  @Nullable V get(K key) {
    V known = used.getIfPresent(key);
    return known != null || peek(key) == null ? known : replace(key, same -> same);
  }

  /** Replaces a value atomically, so that a concurrently invalidated value is not restored. */
  @CanIgnoreReturnValue
  @Nullable V replace(K key, UnaryOperator<V> change) {
    return used.asMap()
        .compute(
            key,
            (same, before) -> {
              V known = newest(removeListed(same), before);
              return known == null ? null : change.apply(known);
            });
  }

  /**
   * Caches a value.
   *
   * @param isListed whether the value comes from a listing
   */
  void put(K key, V next, boolean isListed) {
    if (isListed && used.getIfPresent(key) == null && offer(key, next)) {
      return;
    }
    used.asMap().compute(key, (same, before) -> newest(newest(removeListed(same), before), next));
  }

  private @Nullable V newest(@Nullable V before, @Nullable V later) {
    if (before == null || later == null) {
      return before == null ? later : before;
    }
    return newest.apply(before, later);
  }

  private @Nullable V removeListed(K key) {
    synchronized (listed) {
      return listed.remove(key);
    }
  }

  /**
   * Adds a value to the listing segment. Returns false if the segment is full and its oldest value
   * has not expired.
   */
  private boolean offer(K key, V next) {
    synchronized (listed) {
      V before = listed.remove(key);
      if (listed.size() >= listedMax) {
        Iterator<V> oldest = listed.values().iterator();
        if (!isExpired.test(oldest.next())) {
          return false;
        }
        oldest.remove();
      }
      listed.put(key, before == null ? next : newest.apply(before, next));
      return true;
    }
  }

  void invalidate(K key) {
    removeListed(key);
    used.invalidate(key);
  }

  void invalidateAll() {
    synchronized (listed) {
      listed.clear();
    }
    used.invalidateAll();
  }
}
