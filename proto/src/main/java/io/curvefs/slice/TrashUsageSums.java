package io.curvefs.slice;

import io.curvefs.proto.Inode;
import io.curvefs.proto.TrashUsage;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Adds up what each user has in the trash. Not thread-safe. */
public final class TrashUsageSums {
  private final Map<Integer, TrashUsage> users = new HashMap<>();

  public static TrashUsage plus(TrashUsage one, TrashUsage other) {
    return one.toBuilder()
        .setInodes(one.getInodes() + other.getInodes())
        .setBytes(one.getBytes() + other.getBytes())
        .build();
  }

  public void add(TrashUsage usage) {
    users.merge(usage.getUid(), usage, TrashUsageSums::plus);
  }

  /** Adds an inode of the trash. */
  public void add(Inode item) {
    int owner = item.getTrashed().hasOwner() ? item.getTrashed().getOwner() : item.getUid();
    add(TrashUsage.newBuilder().setUid(owner).setInodes(1).setBytes(item.getAllocated()).build());
  }

  /** Returns the sum of each user, largest first. */
  public List<TrashUsage> byUser() {
    return users.values().stream()
        .sorted(
            Comparator.comparingLong(TrashUsage::getBytes)
                .reversed()
                .thenComparing(TrashUsage::getUid))
        .toList();
  }
}
