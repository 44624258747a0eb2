package io.curvefs.objectstore;

import io.curvefs.objectstore.ObjectListPage.ListedObject;
import java.util.List;

/**
 * A store's response to one list request.
 *
 * @param objects in key order; there may be fewer than requested, or none, although more follow
 * @param isTruncated false only at the end of the listing
 * @param token continues a truncated listing after a response without objects; may be empty
 */
public record ListResponse(List<ListedObject> objects, boolean isTruncated, String token) {
  public ListResponse {
    objects = List.copyOf(objects);
  }
}
