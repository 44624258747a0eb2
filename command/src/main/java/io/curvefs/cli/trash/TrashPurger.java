package io.curvefs.cli.trash;

import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Permanently deletes trash entries in batches. Not thread-safe. */
public final class TrashPurger {
  private final TrashClient trash;
  private final long until;
  private final boolean force;
  private final long unprotectedUntil;
  private final Map<Integer, List<Inode>> waiting = new HashMap<>(); // by partition
  private TrashTotals purged = TrashTotals.NONE;
  private TrashTotals held = TrashTotals.NONE;

  /**
   * Keeps the entries deleted after {@code until}, in milliseconds since the epoch. Without {@code
   * force}, also keeps those that write-back holds.
   */
  public TrashPurger(TrashClient trash, long until, boolean force) throws ErrorCodeException {
    this.trash = trash;
    this.until = until;
    this.force = force;
    this.unprotectedUntil = force ? Long.MAX_VALUE : trash.unprotectedUntil();
  }

  public void add(TrashEntry removed) throws ErrorCodeException {
    long time = removed.inode().getTrashed().getTime();
    if (time > until) {
      return;
    }
    if (time > unprotectedUntil) {
      held = held.plus(removed.inode());
    } else {
      List<Inode> some =
          waiting.computeIfAbsent(removed.id().partition(), partition -> new ArrayList<>());
      some.add(removed.inode());
      if (some.size() == TrashClient.INODES_MAX) {
        purge(some);
        some.clear();
      }
    }
  }

  /** Purges the remaining batches, and returns the totals of all purged entries. */
  public TrashTotals finish() throws ErrorCodeException {
    for (List<Inode> some : waiting.values()) {
      if (!some.isEmpty()) {
        purge(some);
      }
    }
    waiting.clear();
    return purged;
  }

  /** Returns the entries that write-back holds. Call it after {@link #finish}. */
  TrashTotals held() {
    return held;
  }

  private void purge(List<Inode> batch) throws ErrorCodeException {
    Set<Long> skipped = Set.of();
    if (force) {
      trash.empty(batch);
    } else {
      skipped = trash.emptyUnlessHeld(batch);
    }
    for (Inode inode : batch) {
      if (skipped.contains(inode.getId())) {
        held = held.plus(inode);
      } else {
        purged = purged.plus(inode);
      }
    }
  }
}
