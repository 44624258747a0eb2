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

  /** Whether there are no objects. An empty page does not show that, unless it is the last. */
  default boolean isEmpty() throws ObjectStoreException {
    Position from = Position.after("");
    for (int i = 0; i < ListPageReader.EMPTY_RESPONSES_MAX; i++) {
      Page page = list(from, 1);
      if (!page.objects().isEmpty() || page.next() == null) {
        return page.objects().isEmpty();
      }
      from = page.next();
    }
    throw new ObjectStoreException(
        ObjectStoreException.Kind.REJECTED,
        "the listing does not advance: the store reports more results but sends only empty pages");
  }
}
