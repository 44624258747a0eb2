package io.curvefs.metaserver.gc;

import io.curvefs.proto.Slice;
import io.curvefs.slice.ObjectDeletionPolicy;
import io.curvefs.slice.ObjectDeletionPolicy.Action;
import io.curvefs.slice.ObjectFacts;
import io.curvefs.slice.ReferencedObjectSet;
import java.util.EnumMap;
import java.util.Map;

/** The objects of one row, grouped by the verdict of {@link ObjectDeletionPolicy}. */
final class GarbageVerdicts {
  private final Map<Action, ReferencedObjectSet> byAction = new EnumMap<>(Action.class);

  /** Supplies the facts about one block of a slice. */
  @FunctionalInterface
  interface FactSource {
    ObjectFacts of(long slice, int block);
  }

  GarbageVerdicts(ReferencedObjectSet objects, FactSource facts) {
    for (Slice slice : objects.toSlices()) {
      for (int left = slice.getBlocks(); left != 0; left &= left - 1) {
        int block = Integer.numberOfTrailingZeros(left);
        objects(ObjectDeletionPolicy.decide(facts.of(slice.getId(), block)).action())
            .add(slice.toBuilder().setBlocks(1 << block).build());
      }
    }
  }

  ReferencedObjectSet objects(Action action) {
    return byAction.computeIfAbsent(action, none -> new ReferencedObjectSet());
  }

  /** Whether the row must stay for a later round. */
  boolean keepsRow() {
    return !objects(Action.KEEP).isEmpty();
  }
}
