package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectListPage.ListedObject;
import io.curvefs.objectstore.PrefixListing.Position;
import java.util.ArrayList;
import java.util.List;

/** Joins a store's short and empty responses into full pages. */
final class ListPageReader {
  /**
   * Limits consecutive empty responses. Some stores send one for each run of deleted keys that they
   * scan.
   */
  static final int EMPTY_RESPONSES_MAX = 1000;

  private ListPageReader() {}

  /** See {@link ObjectStore#list}. */
  static ObjectListPage read(ObjectStore store, String prefix, String after, int limit)
      throws ObjectStoreException {
    if (limit < 1 || limit > PrefixListing.PAGE_OBJECTS_MAX) {
      throw new IllegalArgumentException(
          "a page of %d objects; 1 to %d are possible"
              .formatted(limit, PrefixListing.PAGE_OBJECTS_MAX));
    }
    List<ListedObject> objects = new ArrayList<>();
    Position from = Position.after(after);
    int emptyResponses = 0;
    while (objects.size() < limit) {
      ListResponse response = store.requestListing(prefix, from, limit - objects.size());
      objects.addAll(response.objects());
      if (!response.isTruncated()) {
        return new ObjectListPage(objects, false);
      }
      if (response.objects().isEmpty()) {
        if (response.token().isEmpty() || ++emptyResponses == EMPTY_RESPONSES_MAX) {
          throw stalled(prefix, "sends only empty pages");
        }
        from = new Position(from.after(), response.token());
      } else {
        String last = objects.get(objects.size() - 1).key();
        if (last.equals(from.after())) {
          throw stalled(prefix, "repeats earlier ones");
        }
        from = Position.after(last);
        emptyResponses = 0;
      }
    }
    return new ObjectListPage(objects, true);
  }

  private static ObjectStoreException stalled(String prefix, String behaviour) {
    return new ObjectStoreException(
        ObjectStoreException.Kind.REJECTED,
        "listing '" + prefix + "' failed: the store reports more results but " + behaviour);
  }
}
