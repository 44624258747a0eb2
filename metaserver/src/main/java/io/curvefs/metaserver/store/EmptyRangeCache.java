package io.curvefs.metaserver.store;

/**
 * Remembers which {@linkplain RowKeys#sparseRangeOf ranges} of one store have no rows. That spares
 * a create its lookups of transaction locks, and an unlink also its scans for attributes and
 * chunks. Thread-safe.
 *
 * <p>Invariant: a range that is cached as empty is empty, because only the store's single writer
 * caches it, and marks it before it adds a row.
 */
final class EmptyRangeCache {
  private static final byte[] MAY_HAVE_ROWS = {};

  private final RowCache cache;

  EmptyRangeCache(RowCache cache) {
    this.cache = cache;
  }

  /** Whether it is known that no row starts with a key or prefix. */
  boolean isKnownEmpty(byte[] prefix) {
    byte[] range = RowKeys.sparseRangeOf(prefix);
    RowCache.CachedRow found = range == null ? null : cache.find(this, range);
    return found != null && found.value() == null;
  }

  /** Like {@link #isKnownEmpty}, but examines an unknown range. Only for the writer. */
  boolean isEmpty(byte[] prefix, RowView store) {
    byte[] range = RowKeys.sparseRangeOf(prefix);
    if (range == null) {
      return false;
    }
    RowCache.CachedRow found = cache.find(this, range);
    if (found != null) {
      return found.value() == null;
    }
    boolean isEmpty = store.scan(range, null, 1).isEmpty();
    cache.add(this, range, isEmpty ? null : MAY_HAVE_ROWS);
    return isEmpty;
  }

  /** The writer calls this before it stores a row. */
  void beforePut(byte[] key) {
    byte[] range = RowKeys.sparseRangeOf(key);
    if (range != null) {
      cache.add(this, range, MAY_HAVE_ROWS);
    }
  }

  void clear() {
    cache.removeAll(this);
  }
}
