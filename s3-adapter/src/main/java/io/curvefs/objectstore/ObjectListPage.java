package io.curvefs.objectstore;

import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One page of a listing, in key order.
 *
 * @param objects the objects of this page, fewer than requested only in the last page
 * @param more whether more objects may follow; if so, this page is not empty
 */
public record ObjectListPage(List<ListedObject> objects, boolean more) {

  public ObjectListPage {
    objects = List.copyOf(objects);
    if (more && objects.isEmpty()) {
      throw new IllegalArgumentException("an empty page cannot have a successor");
    }
  }

  /** The {@code startAfter} of the next page, or null when this is the last. */
  public @Nullable String next() {
    return more ? objects.get(objects.size() - 1).key() : null;
  }

  /**
   * An object in a listing.
   *
   * @param key the full key
   * @param bytes the object's size
   * @param modified when the store received it, by the store's clock
   * @param archived whether it is in an archive storage class; it may have been restored
   */
  public record ListedObject(String key, long bytes, Instant modified, boolean archived) {}
}
