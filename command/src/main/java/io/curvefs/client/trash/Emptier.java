package io.curvefs.client.trash;

import io.curvefs.client.meta.TrashClient;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Lets go of what is in the trash, many things in one step. For one thread. */
public final class Emptier {
  private final TrashClient trash;
  private final long until;
  private final Map<GroupId, List<Inode>> waiting = new HashMap<>();
  private RemovedTotals gone = RemovedTotals.NONE;

  /**
   * @param until what was removed later stays; milliseconds since 1970
   */
  public Emptier(TrashClient trash, long until) {
    this.trash = trash;
    this.until = until;
  }

  public void add(Removed removed) throws RefusedException {
    if (removed.inode().getTrashed().getTime() <= until) {
      List<Inode> some =
          waiting.computeIfAbsent(trash.groupOf(removed.id()), group -> new ArrayList<>());
      some.add(removed.inode());
      gone = gone.plus(removed.inode());
      if (some.size() == TrashClient.INODES_MAX) {
        trash.empty(some);
        some.clear();
      }
    }
  }

  /** Lets go of what is still waiting; returns all that has gone. */
  public RemovedTotals end() throws RefusedException {
    for (List<Inode> some : waiting.values()) {
      if (!some.isEmpty()) {
        trash.empty(some);
      }
    }
    waiting.clear();
    return gone;
  }
}
