package io.curvefs.slice;

import io.curvefs.proto.Extent;
import java.util.List;

/** A number of objects and their total size. */
public record ObjectCount(long objects, long bytes) {
  public static final ObjectCount NONE = new ObjectCount(0, 0);

  /** Counts the objects that extents reference. */
  public static ObjectCount of(List<Extent> extents) {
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
