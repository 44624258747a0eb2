package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.trash.TrashEntryIterator;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TrashListing;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Finds trash entries by their former paths. Invariant: it returns an entry only if the scope
 * includes it and the caller may search every directory on its path, existing or deleted. Not
 * thread-safe.
 */
public final class TrashPathFinder {
  /** The placeholder path for a directory that neither exists nor is in the trash. */
  private static final ByteString UNKNOWN = ByteString.copyFromUtf8("?");

  private final NamespaceClient namespace;
  private final TrashClient trash;
  private final TrashScope scope;
  private final long retentionMillis;

  /**
   * Creates a finder.
   *
   * @throws ErrorCodeException EOPNOTSUPP if the file system has no trash
   */
  public TrashPathFinder(NamespaceClient namespace, TrashScope scope) throws ErrorCodeException {
    FileSystem latest = namespace.meta().latestFileSystem();
    if (!PendingWrites.usesTrash(latest)) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "'%s' has no trash: 'curvefs fs set %s --trash 7d' enables it for future deletions"
              .formatted(latest.getName(), latest.getName()));
    }
    this.namespace = namespace;
    this.trash = new TrashClient(namespace.meta());
    this.scope = scope;
    this.retentionMillis = 1000L * latest.getTrashSeconds();
  }

  /** Receives all entries that had the same name in one directory, most recently deleted first. */
  @FunctionalInterface
  public interface SameNameVisitor {
    void visit(List<TrashEntry> same) throws IOException;
  }

  @FunctionalInterface
  public interface TrashEntryVisitor {
    void visit(TrashEntry removed) throws IOException;
  }

  /** Receives the lines of a listing. */
  @FunctionalInterface
  public interface ListingVisitor {
    void visit(ByteString path, TrashListing line) throws IOException;
  }

  TrashClient trash() {
    return trash;
  }

  /**
   * Returns the entries that had exactly this path, most recently deleted first. Their ancestors
   * may also be in the trash.
   *
   * @throws ErrorCodeException EACCES if the caller may not search an existing ancestor
   */
  public List<TrashEntry> at(ByteString path) throws ErrorCodeException {
    List<ByteString> names = FileNameCodec.names(path);
    if (names.isEmpty()) {
      return List.of();
    }
    List<ByteString> ancestors = names.subList(0, names.size() - 1);
    Inode directory = resolve(ancestors, true);
    return directory == null || !maySearch(directory)
        ? List.of()
        : removed(joined(ancestors), trash.named(idOf(directory), names.get(names.size() - 1)));
  }

  /** Returns the inode at a path, or null. Follows no symbolic links and enters no other mount. */
  private @Nullable Inode resolve(List<ByteString> names, boolean entersTrash)
      throws ErrorCodeException {
    Inode at = inode(scope.top());
    ByteString path = ByteString.EMPTY;
    for (ByteString name : names) {
      path = path.concat(TrashEntry.SLASH).concat(name);
      if (at == null || !maySearch(at) || scope.isMountPoint(path)) {
        return null;
      }
      Inode child = child(idOf(at), name);
      at = entersTrash && !isDirectory(child) ? deletedDirectory(idOf(at), name) : child;
    }
    return at;
  }

  /** Fails only for an existing directory: an error would disclose the name of a deleted one. */
  private boolean maySearch(Inode inode) throws ErrorCodeException {
    if (!isDirectory(inode)) {
      return false;
    }
    boolean may = scope.caller().may(inode, JobCaller.SEARCH);
    if (!may && !inode.hasTrashed()) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    return may;
  }

  private @Nullable Inode child(InodeId directory, ByteString name) throws ErrorCodeException {
    try {
      return inode(namespace.fetchChild(directory, name));
    } catch (ErrorCodeException e) {
      return switch (e.errorCode()) {
        case ENOENT, ENOTDIR, ESTALE -> null; // ESTALE: the directory itself is in the trash
        default -> throw e;
      };
    }
  }

  private @Nullable Inode deletedDirectory(InodeId directory, ByteString name)
      throws ErrorCodeException {
    return trash.named(directory, name).stream()
        .filter(TrashPathFinder::isDirectory)
        .findFirst()
        .orElse(null);
  }

  private @Nullable Inode inode(InodeId id) throws ErrorCodeException {
    return namespace.remover().inodes(List.of(id)).get(id.value());
  }

  private static InodeId idOf(Inode inode) {
    return new InodeId(inode.getId());
  }

  private static boolean isDirectory(@Nullable Inode inode) {
    return inode != null && inode.getType() == FileType.DIRECTORY;
  }

  /**
   * Resolves an existing directory.
   *
   * @throws ErrorCodeException ENOENT, ENOTDIR or EACCES
   */
  public InodeId directory(ByteString path) throws ErrorCodeException {
    Inode found = resolve(FileNameCodec.names(path), false);
    if (found == null || !isDirectory(found)) {
      throw new ErrorCodeException(found == null ? ErrorCode.ENOENT : ErrorCode.ENOTDIR);
    }
    return idOf(found);
  }

  private static ByteString joined(List<ByteString> names) {
    ByteString path = ByteString.EMPTY;
    for (ByteString name : names) {
      path = path.concat(TrashEntry.SLASH).concat(name);
    }
    return path;
  }

  private List<TrashEntry> removed(ByteString directory, List<Inode> same) {
    return same.stream()
        .map(inode -> TrashEntry.in(directory, inode))
        .filter(scope::includes)
        .toList();
  }

  /**
   * Visits the entries deleted from existing directories at or below a path, ordered by directory
   * path and then by name.
   *
   * @throws ErrorCodeException EACCES if the caller may not search the path
   */
  public void visitBelow(ByteString path, SameNameVisitor visitor) throws IOException {
    List<ByteString> names = FileNameCodec.names(path);
    Inode start = resolve(names, false);
    if (start == null || !maySearch(start)) {
      return;
    }
    List<InodeId> candidates = trash.directories();
    TrashDirectoryPaths paths =
        TrashDirectoryPaths.find(namespace, scope, candidates, start, joined(names));
    boolean showsUnknown = names.isEmpty() && scope.equals(TrashScope.ALL);
    Map<ByteString, List<InodeId>> directories =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    for (InodeId directory : candidates) {
      ByteString where = paths.pathOf(directory);
      if (where == null && showsUnknown && !paths.isRemoved(directory)) {
        where = UNKNOWN;
      }
      if (where != null) {
        directories.computeIfAbsent(where, w -> new ArrayList<>()).add(directory);
      }
    }
    for (Map.Entry<ByteString, List<InodeId>> place : directories.entrySet()) {
      for (InodeId directory : place.getValue()) {
        names(directory, place.getKey(), visitor);
      }
    }
  }

  private void names(InodeId directory, ByteString path, SameNameVisitor visitor)
      throws IOException {
    TrashEntryIterator names = trash.names(directory);
    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      scope.cancellation().check();
      List<TrashEntry> visible = removed(path, same);
      if (!visible.isEmpty()) {
        visitor.visit(visible);
      }
    }
  }

  /** Visits the entries deleted from a directory that is itself in the trash. */
  public void visitChildren(TrashEntry directory, SameNameVisitor visitor) throws IOException {
    if (scope.caller().may(directory.inode(), JobCaller.SEARCH)) {
      names(directory.id(), directory.path(), visitor);
    }
  }

  /** Visits an entry's deleted descendants at any depth, and then the entry itself. */
  public void visitRecursively(TrashEntry top, TrashEntryVisitor visitor) throws IOException {
    if (top.isDirectory()) {
      visitChildren(
          top,
          same -> {
            for (TrashEntry removed : same) {
              visitRecursively(removed, visitor);
            }
          });
    }
    visitor.visit(top);
  }

  /** Returns the totals of an entry and everything deleted inside it. */
  public TrashTotals totals(TrashEntry top) throws IOException {
    TrashTotals[] totals = {TrashTotals.NONE};
    visitRecursively(top, removed -> totals[0] = totals[0].plus(removed.inode()));
    return totals[0];
  }

  /**
   * Lists the entries that had a path, what was directly inside them, and the entries below it.
   *
   * @throws ErrorCodeException EACCES if the path is a directory that the caller may not list
   */
  public void list(ByteString path, ListingVisitor visitor) throws IOException {
    SameNameVisitor lines =
        same -> {
          for (TrashEntry removed : same) {
            visitor.visit(removed.path(), describe(removed));
          }
        };
    for (TrashEntry removed : at(path)) {
      lines.visit(List.of(removed));
      if (removed.isDirectory()) {
        visitChildren(removed, lines);
      }
    }
    Inode start = resolve(FileNameCodec.names(path), false);
    if (start != null && isDirectory(start) && !scope.caller().may(start, JobCaller.READ)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "permission denied: you may not list this directory; name a path below it");
    }
    visitBelow(path, lines);
  }

  private TrashListing describe(TrashEntry removed) throws IOException {
    TrashTotals totals = totals(removed);
    Inode inode = removed.inode();
    return TrashListing.newBuilder()
        .setInode(inode.getId())
        .setType(inode.getType())
        .setRemovedMillis(inode.getTrashed().getTime())
        .setKeptUntilMillis(inode.getTrashed().getTime() + retentionMillis)
        .setDeleter(inode.getTrashed().getDeleter())
        .setFiles(totals.files())
        .setDirectories(totals.directories())
        .setBytes(totals.bytes())
        .build();
  }
}
