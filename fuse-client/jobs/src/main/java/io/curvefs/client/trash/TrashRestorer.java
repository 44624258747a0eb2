package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashDirectoryWalk.Order;
import io.curvefs.client.trash.TrashPathFinder.Directories;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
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
 * inside it. After an interruption, restoring the same directory again restores the rest. An entry
 * returns to the directory that now has its former directory's path. Not thread-safe.
 */
public final class TrashRestorer {
  private final TrashPathFinder finder;
  private final TrashSelection selection;
  private final Linker linker;
  private final FailureListener onFailure;
  private final Instant since;
  private final DeletionTimes times = new DeletionTimes();
  private TrashTotals restored = TrashTotals.NONE;
  private long failures;

  /** The parents of the previous path, which the next one often shares. */
  private @Nullable Directories lastParents;

  /** Gives entries of one former directory their names in a directory, either all or none. */
  public interface Linker {
    void link(InodeId directory, List<TrashEntry> entries) throws ErrorCodeException;

    /** Creates a directory in place of one that the scope does not include. */
    InodeId recreate(InodeId parent, TrashEntry directory) throws ErrorCodeException;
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
          fail(path, ErrorCode.ENODATA);
        }
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EACCES) {
          throw e;
        }
        fail(path, ErrorCode.EACCES);
      }
    }
  }

  private void fail(ByteString path, ErrorCode reason) throws ErrorCodeException {
    failures++;
    onFailure.failed(path, reason);
  }

  /** Returns whether anything matches. */
  private boolean restorePath(ByteString path, @Nullable InodeId to) throws IOException {
    List<ByteString> names = FileNameCodec.names(path);
    if (names.isEmpty()) {
      return to == null && !selection.hasInode() && restoreInside(finder.resolve(names));
    }
    Directories parents = parents(names.subList(0, names.size() - 1));
    ByteString name = names.get(names.size() - 1);
    TrashEntry last =
        finder.named(parents, name).stream().filter(this::isSelected).findFirst().orElse(null);
    if (last == null) {
      return to == null && !selection.hasInode() && restoreInside(finder.resolve(parents, name));
    }
    if (to == null && last.isDirectory()) {
      Directories same = finder.resolve(parents, name);
      if (same.existing() != null
          && restoreInside(
              selection.hasInode()
                  ? new Directories(same.path(), null, List.of(last.inode()))
                  : same)) {
        return true;
      }
    }
    InodeId directory = to == null ? destination(List.of(last)) : to;
    if (directory != null) {
      restore(last, directory);
    }
    return true;
  }

  private boolean isSelected(TrashEntry entry) {
    return (!selection.hasInode() || entry.inode().getId() == selection.getInode())
        && !entry.deleted().isBefore(since);
  }

  private Directories parents(List<ByteString> names) throws ErrorCodeException {
    if (lastParents == null || !FileNameCodec.names(lastParents.path()).equals(names)) {
      lastParents = finder.resolve(names);
    }
    return lastParents;
  }

  /**
   * Restores what was deleted below the existing directory, or else inside the most recently
   * deleted one that has a matching entry. So resuming a restore does not mix in older versions.
   *
   * @return whether anything matches
   */
  private boolean restoreInside(Directories directories) throws IOException {
    TrashTotals restoredBefore = restored;
    long failuresAtStart = failures;
    Batches batches = new Batches();
    finder.visitExisting(directories, Order.PARENTS_LAST, batches::add);
    batches.flush();
    long failuresBefore = failures;
    for (Inode deleted : directories.deleted()) {
      if (restored.equals(restoredBefore) && failures == failuresBefore) {
        finder.visitEntries(deleted, directories.path(), batches::add);
        batches.flush();
      }
    }
    return !restored.equals(restoredBefore) || failures > failuresAtStart;
  }

  /**
   * Returns the directory to which entries of one former directory return, or null after reporting
   * why there is none. Like mkdir -p, it adds the missing directories: it restores those that the
   * scope includes, without their contents, and creates the others.
   */
  public @Nullable InodeId destination(List<TrashEntry> some) throws ErrorCodeException {
    try {
      return existingParent(some.get(0));
    } catch (ErrorCodeException e) {
      requireFailureOfEntry(e);
      for (TrashEntry entry : some) {
        fail(entry.path(), e.errorCode() == ErrorCode.EEXIST ? ErrorCode.ESTALE : e.errorCode());
      }
      return null;
    }
  }

  private InodeId existingParent(TrashEntry entry) throws ErrorCodeException {
    Inode former = finder.inode(entry.parent());
    if (former == null || !former.hasTrashed()) {
      return entry.parent();
    }
    TrashEntry directory = new TrashEntry(entry.parentPath(), former);
    if (directory.path().isEmpty()) {
      throw new ErrorCodeException(ErrorCode.ESTALE); // its parent is outside the scope
    }
    InodeId above = existingParent(directory);
    Inode successor = finder.lookUp(above, directory.name());
    if (successor != null && successor.getType() == FileType.DIRECTORY) {
      return new InodeId(successor.getId());
    }
    if (!finder.includes(directory)) {
      return linker.recreate(above, directory);
    }
    linker.link(above, List.of(directory));
    restored = restored.plus(former);
    return directory.id();
  }

  /** Rethrows a failure that ends the whole restore. */
  private static void requireFailureOfEntry(ErrorCodeException e) throws ErrorCodeException {
    switch (e.errorCode()) {
      case EEXIST, ENOENT, ESTALE, EACCES -> {}
      default -> throw e;
    }
  }

  /** Restores an entry under its original name in the given directory. */
  public void restore(TrashEntry removed, InodeId directory) throws IOException {
    restoreContents(link(directory, List.of(removed), false));
  }

  /**
   * Restores the entries in one request if possible, otherwise as many of them as possible.
   *
   * @param merges whether an existing directory takes the contents of a deleted one with its name
   * @return the entries whose contents are to be restored
   */
  private List<TrashEntry> link(InodeId directory, List<TrashEntry> some, boolean merges)
      throws ErrorCodeException {
    try {
      linker.link(directory, some);
      for (TrashEntry removed : some) {
        restored = restored.plus(removed.inode());
        times.add(removed.deleted());
      }
      return some;
    } catch (ErrorCodeException e) {
      requireFailureOfEntry(e);
      if (some.size() == 1) {
        if (merges && e.errorCode() == ErrorCode.EEXIST && hasSuccessor(directory, some.get(0))) {
          return some;
        }
        fail(some.get(0).path(), e.errorCode());
        return List.of();
      }
    }
    int half = some.size() / 2;
    List<TrashEntry> back = new ArrayList<>(link(directory, some.subList(0, half), merges));
    back.addAll(link(directory, some.subList(half, some.size()), merges));
    return back;
  }

  /** Whether an entry is a directory, and another directory has its name. */
  private boolean hasSuccessor(InodeId parent, TrashEntry entry) throws ErrorCodeException {
    Inode holder = entry.isDirectory() ? finder.lookUp(parent, entry.name()) : null;
    return holder != null && holder.getType() == FileType.DIRECTORY;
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

  /** Restores entries at their former paths, one directory after another. */
  private final class Batches {
    private final Map<RaftGroupId, List<TrashEntry>> waiting = new HashMap<>();
    private final List<TrashEntry> subdirectories = new ArrayList<>();
    private @Nullable InodeId directory;

    /** Of several entries with the same name, the most recently deleted one is restored. */
    void add(List<TrashEntry> same) throws IOException {
      TrashEntry last = same.get(0);
      if (last.deleted().isBefore(since)) {
        return;
      }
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
      InodeId target = destination(some);
      if (target != null) {
        link(target, some, !target.equals(directory)).stream()
            .filter(TrashEntry::isDirectory)
            .forEach(subdirectories::add);
      }
      some.clear();
    }
  }
}
