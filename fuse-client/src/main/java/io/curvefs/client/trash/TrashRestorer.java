package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.TrashSelection;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Restores trash entries. A directory is restored first, followed in batches by everything deleted
 * inside it. After an interruption, restoring the same directory again restores the rest. Not
 * thread-safe.
 */
public final class TrashRestorer {
  private final TrashPathFinder finder;
  private final TrashSelection selection;
  private final Linker linker;
  private final FailureListener onFailure;
  private final Instant since;
  private final DeletionTimes times = new DeletionTimes();
  private TrashTotals restored = TrashTotals.NONE;

  /** Gives entries of one former directory their names in a directory, either all or none. */
  @FunctionalInterface
  public interface Linker {
    void link(InodeId directory, List<TrashEntry> entries) throws ErrorCodeException;

    /** Returns a linker that checks neither permissions nor quotas. */
    static Linker unchecked(TrashClient trash) {
      return (directory, entries) ->
          trash.restore(directory, entries.stream().map(TrashEntry::id).toList());
    }
  }

  /** Receives each path that could not be restored. */
  @FunctionalInterface
  public interface FailureListener {
    /**
     * Reports a failure.
     *
     * @param reason ENODATA if nothing at a selected path matches, EEXIST if the name is taken,
     *     ENOENT if the entry is no longer in the trash, ESTALE if the directory is gone, or EACCES
     */
    void failed(ByteString path, ErrorCode reason) throws ErrorCodeException;
  }

  public TrashRestorer(
      TrashPathFinder finder, TrashSelection selection, Linker linker, FailureListener onFailure) {
    this.finder = finder;
    this.selection = selection;
    this.linker = linker;
    this.onFailure = onFailure;
    this.since =
        selection.hasSinceMillis() ? Instant.ofEpochMilli(selection.getSinceMillis()) : Instant.MIN;
  }

  public TrashTotals restored() {
    return restored;
  }

  /** Returns the last removal, if the restored entries came from several. */
  public Optional<DeletionTimes.LastRemoval> lastRemoval() {
    return times.lastRemoval();
  }

  /** Restores the selected paths. */
  public void run() throws IOException {
    InodeId to;
    try {
      to = selection.hasTo() ? finder.directory(selection.getTo()) : null;
    } catch (ErrorCodeException e) {
      throw new ErrorCodeException(e.errorCode(), "the directory of --to: " + e.getMessage());
    }
    for (ByteString path : selection.getPathsList()) {
      try {
        if (!restorePath(path, to)) {
          onFailure.failed(path, ErrorCode.ENODATA);
        }
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EACCES) {
          throw e;
        }
        onFailure.failed(path, ErrorCode.EACCES);
      }
    }
  }

  /** Returns whether anything matches. */
  private boolean restorePath(ByteString path, @Nullable InodeId to) throws IOException {
    for (TrashEntry removed : finder.at(path)) {
      if ((!selection.hasInode() || removed.inode().getId() == selection.getInode())
          && !removed.deleted().isBefore(since)) {
        restore(removed, to == null ? removed.parent() : to);
        return true;
      }
    }
    if (to != null || selection.hasInode()) {
      return false;
    }
    Batches batches = new Batches();
    finder.visitBelow(path, batches::add);
    batches.flush();
    return batches.hasMatched;
  }

  /** Restores an entry under its original name in the given directory. */
  public void restore(TrashEntry removed, InodeId directory) throws IOException {
    restoreContents(link(directory, List.of(removed)));
  }

  /**
   * Restores the entries in one request if possible, otherwise as many of them as possible.
   *
   * @return the restored entries
   */
  private List<TrashEntry> link(InodeId directory, List<TrashEntry> some)
      throws ErrorCodeException {
    try {
      linker.link(directory, some);
      for (TrashEntry removed : some) {
        restored = restored.plus(removed.inode());
        times.add(removed.deleted());
      }
      return some;
    } catch (ErrorCodeException e) {
      switch (e.errorCode()) {
        case EEXIST, ENOENT, ESTALE, EACCES -> {}
        default -> throw e;
      }
      if (some.size() == 1) {
        onFailure.failed(some.get(0).path(), e.errorCode());
        return List.of();
      }
    }
    int half = some.size() / 2;
    List<TrashEntry> back = new ArrayList<>(link(directory, some.subList(0, half)));
    back.addAll(link(directory, some.subList(half, some.size())));
    return back;
  }

  private void restoreContents(List<TrashEntry> back) throws IOException {
    for (TrashEntry removed : back) {
      if (removed.isDirectory()) {
        Batches batches = new Batches();
        finder.visitChildren(removed, batches::add);
        batches.flush();
      }
    }
  }

  /** Restores entries into their former directories, one directory after another. */
  private final class Batches {
    private final Map<RaftGroupId, List<TrashEntry>> waiting = new HashMap<>();
    private final List<TrashEntry> subdirectories = new ArrayList<>();
    private @Nullable InodeId directory;
    boolean hasMatched;

    /** Of several entries with the same name, the most recently deleted one is restored. */
    void add(List<TrashEntry> same) throws IOException {
      TrashEntry last = same.get(0);
      if (last.deleted().isBefore(since)) {
        return;
      }
      hasMatched = true;
      if (!last.parent().equals(directory)) {
        flush();
        directory = last.parent();
      }
      List<TrashEntry> some =
          waiting.computeIfAbsent(finder.trash().groupOf(last.id()), group -> new ArrayList<>());
      some.add(last);
      if (some.size() == TrashClient.INODES_MAX) {
        send(some);
      }
    }

    void flush() throws IOException {
      for (List<TrashEntry> some : waiting.values()) {
        if (!some.isEmpty()) {
          send(some);
        }
      }
      restoreContents(subdirectories);
      subdirectories.clear();
    }

    private void send(List<TrashEntry> some) throws ErrorCodeException {
      link(some.get(0).parent(), some).stream()
          .filter(TrashEntry::isDirectory)
          .forEach(subdirectories::add);
      some.clear();
    }
  }
}
