package io.curvefs.cli.trash;

import io.curvefs.client.meta.TrashClient;
import io.curvefs.client.meta.TrashEntryIterator;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.Inode;
import java.time.Instant;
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
public final class TrashRestorer {
  private final TrashClient trash;
  private final BiConsumer<TrashEntry, ErrorCodeException> onFailure;
  private final Instant since;
  private final DeletionTimes times = new DeletionTimes();
  private TrashTotals restored = TrashTotals.NONE;

  /**
   * Creates a restorer.
   *
   * @param since what was deleted from a directory before this time stays in the trash
   * @param onFailure receives each entry that could not be restored, with the reason: EEXIST if the
   *     name is taken, ENOENT if it is no longer in the trash, ESTALE if the directory is gone
   */
  public TrashRestorer(
      TrashClient trash, Instant since, BiConsumer<TrashEntry, ErrorCodeException> onFailure) {
    this.since = since;
    this.trash = trash;
    this.onFailure = onFailure;
  }

  public TrashTotals restored() {
    return restored;
  }

  /** Returns when the restored entries had been deleted. */
  DeletionTimes times() {
    return times;
  }

  /** Restores an entry under its original name in the given directory. */
  public void restore(TrashEntry removed, InodeId directory) throws ErrorCodeException {
    restoreContents(restore(directory, List.of(removed)));
  }

  /**
   * Restores the entries in one request if possible, otherwise as many of them as possible.
   *
   * @return the restored entries
   */
  private List<TrashEntry> restore(InodeId directory, List<TrashEntry> some)
      throws ErrorCodeException {
    try {
      trash.restore(directory, some.stream().map(TrashEntry::id).toList());
      for (TrashEntry removed : some) {
        restored = restored.plus(removed.inode());
        times.add(removed.deleted());
      }
      return some;
    } catch (ErrorCodeException e) {
      switch (e.errorCode()) {
        case EEXIST, ENOENT, ESTALE -> {}
        default -> throw e;
      }
      if (some.size() == 1) {
        onFailure.accept(some.get(0), e);
        return List.of();
      }
    }
    int half = some.size() / 2;
    List<TrashEntry> back = new ArrayList<>(restore(directory, some.subList(0, half)));
    back.addAll(restore(directory, some.subList(half, some.size())));
    return back;
  }

  private void restoreContents(List<TrashEntry> back) throws ErrorCodeException {
    for (TrashEntry removed : back) {
      if (removed.isDirectory()) {
        restoreContents(removed);
      }
    }
  }

  /**
   * Restores a directory's contents. Of several entries with the same name, the most recently
   * deleted one is restored.
   */
  private void restoreContents(TrashEntry directory) throws ErrorCodeException {
    Map<RaftGroupId, List<TrashEntry>> waiting = new HashMap<>();
    List<TrashEntry> subdirectories = new ArrayList<>();
    TrashEntryIterator names = trash.names(directory.id());
    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      TrashEntry last = TrashEntry.in(directory.path(), same.get(0));
      if (last.deleted().isBefore(since)) {
        continue;
      }
      List<TrashEntry> some =
          waiting.computeIfAbsent(trash.groupOf(last.id()), group -> new ArrayList<>());
      some.add(last);
      if (some.size() == TrashClient.INODES_MAX) {
        restoreIn(directory, some, subdirectories);
      }
    }
    for (List<TrashEntry> some : waiting.values()) {
      if (!some.isEmpty()) {
        restoreIn(directory, some, subdirectories);
      }
    }
    restoreContents(subdirectories);
  }

  private void restoreIn(
      TrashEntry directory, List<TrashEntry> some, List<TrashEntry> subdirectories)
      throws ErrorCodeException {
    restore(directory.id(), some).stream()
        .filter(TrashEntry::isDirectory)
        .forEach(subdirectories::add);
    some.clear();
  }
}
