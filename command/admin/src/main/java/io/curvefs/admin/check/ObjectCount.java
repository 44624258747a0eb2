package io.curvefs.admin.check;

import io.curvefs.proto.Extent;
import io.curvefs.slice.ReferencedObjectSet;
import java.util.List;

/** A number of objects and their total size. */
public record ObjectCount(long objects, long bytes) {
  static final ObjectCount NONE = new ObjectCount(0, 0);

  /** Counts the objects that extents reference. */
  static ObjectCount of(List<Extent> extents) {
    long[] sums = {0, 0};
    ReferencedObjectSet.of(extents)
        .forEach(
            (slice, block, length) -> {
              sums[0]++;
              sums[1] += length;
            });
    return new ObjectCount(sums[0], sums[1]);
  }

  public ObjectCount plus(ObjectCount more) {
    return new ObjectCount(objects + more.objects, bytes + more.bytes);
  }
}
