package io.curvefs.client.trash;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.trash.TrashEntryIterator;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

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

  /** Adds the entries that a finder sees at or below a path. */
  public void addAll(TrashPathFinder finder, ByteString path, Consumer<TrashTotals> progress)
      throws IOException {
    TrashPathFinder.SameNameVisitor each =
        same -> {
          for (TrashEntry removed : same) {
            addTree(finder, removed, progress);
          }
        };
    each.visit(finder.at(path));
    finder.visitBelow(path, each);
    // The directories that the caller may not purge can have entries that it may.
    TrashPathFinder.Directories directories = finder.resolve(FileNameCodec.names(path));
    for (Inode deleted : directories.deleted()) {
      if (!finder.includes(new TrashEntry(directories.path(), deleted))) {
        finder.visitEntries(deleted, directories.path(), each);
      }
    }
  }

  /**
   * A directory stays while it has entries that the finder does not see, because those are found by
   * its path.
   *
   * @return whether the whole tree was added
   */
  @CanIgnoreReturnValue
  private boolean addTree(TrashPathFinder finder, TrashEntry top, Consumer<TrashTotals> progress)
      throws IOException {
    if (top.isDirectory()) {
      long[] left = {0};
      TrashEntryIterator names = trash.names(top.id());
      for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
        left[0] += same.size();
      }
      if (left[0] > 0) {
        finder.visitChildren(
            top,
            same -> {
              for (TrashEntry child : same) {
                if (addTree(finder, child, progress) && child.parent().equals(top.id())) {
                  left[0]--;
                }
              }
            });
      }
      if (left[0] > 0) {
        return false;
      }
    }
    add(top);
    progress.accept(purged);
    return true;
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
  public TrashTotals held() {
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
