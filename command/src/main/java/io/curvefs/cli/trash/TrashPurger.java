package io.curvefs.cli.trash;

import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Permanently deletes trash entries in batches. Not thread-safe. */
public final class TrashPurger {
  private final TrashClient trash;
  private final long until;
  private final Map<RaftGroupId, List<Inode>> waiting = new HashMap<>();
  private TrashTotals purged = TrashTotals.NONE;

  /** Keeps the entries deleted after {@code until}, in milliseconds since the epoch. */
  public TrashPurger(TrashClient trash, long until) {
    this.trash = trash;
    this.until = until;
  }

  public void add(TrashEntry removed) throws ErrorCodeException {
    if (removed.inode().getTrashed().getTime() <= until) {
      List<Inode> some =
          waiting.computeIfAbsent(trash.groupOf(removed.id()), group -> new ArrayList<>());
      some.add(removed.inode());
      purged = purged.plus(removed.inode());
      if (some.size() == TrashClient.INODES_MAX) {
        trash.empty(some);
        some.clear();
      }
    }
  }

  /** Purges the remaining batches, and returns the totals of all purged entries. */
  public TrashTotals finish() throws ErrorCodeException {
    for (List<Inode> some : waiting.values()) {
      if (!some.isEmpty()) {
        trash.empty(some);
      }
    }
    waiting.clear();
    return purged;
  }
}
