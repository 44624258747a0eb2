package io.curvefs.client.trash;

import io.curvefs.client.meta.TrashClient;
import io.curvefs.client.meta.TrashedNames;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/**
 * Restores trash entries. A directory is restored first, followed in batches by everything deleted
 * inside it. After an interruption, restoring the same directory again restores the rest. Not
 * thread-safe.
 */
public final class Restorer {
  private final TrashClient trash;
  private final BiConsumer<Removed, RefusedException> left;
  private RemovedTotals restored = RemovedTotals.NONE;

  /**
   * Creates a restorer.
   *
   * @param left receives each entry that could not be restored, with the reason: EEXIST if the name
   *     is taken, ENOENT if it is no longer in the trash, ESTALE if the directory is gone
   */
  public Restorer(TrashClient trash, BiConsumer<Removed, RefusedException> left) {
    this.trash = trash;
    this.left = left;
  }

  /** Returns the totals of the restored entries. */
  public RemovedTotals restored() {
    return restored;
  }

  /** Restores an entry under its original name in the given directory. */
  public void restore(Removed removed, InodeId directory) throws RefusedException {
    fill(restore(directory, List.of(removed)));
  }

  /**
   * Restores the entries in one request if possible, otherwise as many of them as possible.
   *
   * @return the restored entries
   */
  private List<Removed> restore(InodeId directory, List<Removed> some) throws RefusedException {
    try {
      trash.restore(directory, some.stream().map(Removed::id).toList());
      some.forEach(removed -> restored = restored.plus(removed.inode()));
      return some;
    } catch (RefusedException e) {
      switch (e.refusal()) {
        case EEXIST, ENOENT, ESTALE -> {}
        default -> throw e;
      }
      if (some.size() == 1) {
        left.accept(some.get(0), e);
        return List.of();
      }
    }
    int half = some.size() / 2;
    List<Removed> back = new ArrayList<>(restore(directory, some.subList(0, half)));
    back.addAll(restore(directory, some.subList(half, some.size())));
    return back;
  }

  private void fill(List<Removed> back) throws RefusedException {
    for (Removed removed : back) {
      if (removed.isDirectory()) {
        fill(removed);
      }
    }
  }

  /**
   * Restores a directory's contents. Of several entries with the same name, the most recently
   * deleted one is restored.
   */
  private void fill(Removed directory) throws RefusedException {
    Map<GroupId, List<Removed>> waiting = new HashMap<>();
    List<Removed> subdirectories = new ArrayList<>();
    TrashedNames names = trash.names(directory.id());
    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      Removed last = Removed.in(directory.path(), same.get(0));
      List<Removed> some =
          waiting.computeIfAbsent(trash.groupOf(last.id()), group -> new ArrayList<>());
      some.add(last);
      if (some.size() == TrashClient.INODES_MAX) {
        restoreIn(directory, some, subdirectories);
      }
    }
    for (List<Removed> some : waiting.values()) {
      if (!some.isEmpty()) {
        restoreIn(directory, some, subdirectories);
      }
    }
    fill(subdirectories);
  }

  private void restoreIn(Removed directory, List<Removed> some, List<Removed> subdirectories)
      throws RefusedException {
    restore(directory.id(), some).stream()
        .filter(Removed::isDirectory)
        .forEach(subdirectories::add);
    some.clear();
  }
}
