package io.curvefs.objectstore;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The objects under one prefix, page by page. Their order is stable, but not every store sorts by
 * key. Thread-safe; calls are retried and change nothing.
 */
@FunctionalInterface
public interface PrefixListing {
  int PAGE_OBJECTS_MAX = 1000;

  /**
   * Where a page starts.
   *
   * @param after a key, which need not exist; empty for the beginning
   * @param token the store's own continuation after that key, or empty
   */
  record Position(String after, String token) {
    public static Position after(String key) {
      return new Position(key, "");
    }
  }

  /**
   * A part of the listing.
   *
   * @param objects may be empty even if more follow
   * @param next null at the end of the listing
   */
  record Page(List<SourceObject> objects, @Nullable Position next) {}

  /** Returns a page of at most {@code limit} objects. */
  Page list(Position from, int limit) throws ObjectStoreException;

  /** Whether one request shows that there are no objects. */
  default boolean isEmpty() throws ObjectStoreException {
    Page first = list(Position.after(""), 1);
    return first.objects().isEmpty() && first.next() == null;
  }
}
