package io.curvefs.client.trash;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.trash.TrashEntryIterator;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashDirectoryWalk.Order;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TrashListing;
import io.curvefs.proto.Trashed;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds trash entries by their former paths. A path stands for all directories that had it,
 * existing or deleted, whoever deleted them. Not thread-safe.
 *
 * <p>Invariant: it returns an entry only if the scope includes it, the caller may search every
 * directory on its path, and the caller has supplied or could list the name of each of them.
 */
public final class TrashPathFinder {
  /** The placeholder path for all directories that neither exist nor are in the trash. */
  private static final ByteString UNKNOWN = ByteString.copyFromUtf8("?");

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final TrashClient trash;
  private final TrashScope scope;
  private final long retentionMillis;

  /**
   * Creates a finder.
   *
   * @throws ErrorCodeException EOPNOTSUPP if the file system has no trash
   */
  public TrashPathFinder(NamespaceClient namespace, MetaClient meta, TrashScope scope)
      throws ErrorCodeException {
    FileSystem latest = meta.latestFileSystem();
    if (!PendingWrites.usesTrash(latest)) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "'%s' has no trash: 'curvefs fs set %s --trash 7d' enables it for future deletions"
              .formatted(latest.getName(), latest.getName()));
    }
    this.namespace = namespace;
    this.meta = meta;
    this.trash = new TrashClient(meta);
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
   * The directories that had one path and that the caller may search.
   *
   * @param deleted most recently deleted first
   */
  record Directories(ByteString path, @Nullable Inode existing, List<Inode> deleted) {
    List<Inode> all() {
      return Stream.concat(Stream.ofNullable(existing), deleted.stream()).toList();
    }
  }

  /**
   * Returns the entries that had exactly this path, most recently deleted first. Their ancestors
   * may also be in the trash.
   *
   * @throws ErrorCodeException EACCES if the caller may not search an existing ancestor
   */
  public List<TrashEntry> at(ByteString path) throws ErrorCodeException {
    List<ByteString> names = FileNameCodec.names(path);
    return names.isEmpty()
        ? List.of()
        : named(resolve(names.subList(0, names.size() - 1)), names.get(names.size() - 1));
  }

  /** Whether a path exists outside the trash. */
  public boolean exists(ByteString path) throws ErrorCodeException {
    InodeId at = scope.top();
    for (ByteString name : FileNameCodec.names(path)) {
      Inode found = lookUp(at, name);
      if (found == null) {
        return false;
      }
      at = idOf(found);
    }
    return true;
  }

  /** Returns the entries that had a name in any of the directories, most recently deleted first. */
  List<TrashEntry> named(Directories parents, ByteString name) throws ErrorCodeException {
    return included(parents.path(), trashed(parents, name));
  }

  private List<Inode> trashed(Directories parents, ByteString name) throws ErrorCodeException {
    List<Inode> same = new ArrayList<>();
    for (Inode parent : parents.all()) {
      scope.cancellation().check();
      same.addAll(trash.named(idOf(parent), name));
    }
    same.sort(Comparator.comparingLong((Inode inode) -> inode.getTrashed().getTime()).reversed());
    return same;
  }

  /**
   * Follows no symbolic links and enters no other mount.
   *
   * @throws ErrorCodeException EACCES if an existing directory on the path denies the search, and
   *     no deleted one with its path allows it
   */
  Directories resolve(List<ByteString> names) throws ErrorCodeException {
    Directories at = searchable(ByteString.EMPTY, inode(scope.top()), List.of());
    for (ByteString name : names) {
      at = resolve(at, name);
    }
    return at;
  }

  Directories resolve(Directories parents, ByteString name) throws ErrorCodeException {
    ByteString path = parents.path().concat(TrashEntry.SLASH).concat(name);
    if (scope.isMountPoint(path)) {
      return new Directories(path, null, List.of());
    }
    List<Inode> deleted = trashed(parents, name);
    if (parents.path().isEmpty() && name.equals(UNKNOWN) && scope.equals(TrashScope.ALL)) {
      completeFilter(deleted);
    }
    Inode parent = parents.existing();
    return searchable(path, parent == null ? null : child(idOf(parent), name), deleted);
  }

  /** Fails only for an existing directory: an error would disclose the name of a deleted one. */
  private Directories searchable(ByteString path, @Nullable Inode existing, List<Inode> deleted)
      throws ErrorCodeException {
    Directories found =
        new Directories(
            path,
            maySearch(existing) ? existing : null,
            deleted.stream().filter(this::maySearch).toList());
    if (isDirectory(existing) && found.all().isEmpty()) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    return found;
  }

  private boolean maySearch(@Nullable Inode inode) {
    return inode != null && isDirectory(inode) && scope.caller().may(inode, JobCaller.SEARCH);
  }

  /** Reads the directories of the whole trash, and adds placeholders for the unknown ones. */
  @CanIgnoreReturnValue
  private TrashDirectoryFilter completeFilter(List<Inode> unknown) throws ErrorCodeException {
    Set<Long> missing = new TreeSet<>();
    TrashDirectoryFilter filter =
        new TrashDirectoryFilter(namespace, meta, directory -> missing.add(directory.value()));
    while (!filter.isComplete()) {
      filter.advance();
    }
    missing.forEach(
        id -> unknown.add(Inode.newBuilder().setId(id).setType(FileType.DIRECTORY).build()));
    return filter;
  }

  /**
   * Returns the existing inode with a name in a directory, or null.
   *
   * @throws ErrorCodeException EACCES if the caller may not search the directory
   */
  @Nullable Inode lookUp(InodeId directory, ByteString name) throws ErrorCodeException {
    Inode parent = searchable(ByteString.EMPTY, inode(directory), List.of()).existing();
    return parent == null ? null : child(directory, name);
  }

  boolean includes(TrashEntry entry) {
    return scope.includes(entry);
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

  @Nullable Inode inode(InodeId id) throws ErrorCodeException {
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
    InodeId at = scope.top();
    ByteString passed = ByteString.EMPTY;
    for (ByteString name : FileNameCodec.names(path)) {
      passed = passed.concat(TrashEntry.SLASH).concat(name);
      Inode found = scope.isMountPoint(passed) ? null : lookUp(at, name);
      if (found == null || !isDirectory(found)) {
        throw new ErrorCodeException(found == null ? ErrorCode.ENOENT : ErrorCode.ENOTDIR);
      }
      at = idOf(found);
    }
    return at;
  }

  private List<TrashEntry> included(ByteString directory, List<Inode> same) {
    return same.stream()
        .map(inode -> TrashEntry.in(directory, inode))
        .filter(scope::includes)
        .toList();
  }

  /**
   * Visits the entries deleted at any depth below the existing directory at a path, except those
   * inside another visited entry. The visitor may restore them.
   *
   * @throws ErrorCodeException EACCES if the caller may not search the path
   */
  public void visitBelow(ByteString path, SameNameVisitor visitor) throws IOException {
    visitExisting(resolve(FileNameCodec.names(path)), Order.PARENTS_LAST, visitor);
  }

  void visitExisting(Directories directories, Order order, SameNameVisitor visitor)
      throws IOException {
    Inode start = directories.existing();
    if (start == null) {
      return;
    }
    List<Inode> unknown = new ArrayList<>();
    TrashDirectoryFilter filter =
        directories.path().isEmpty() && scope.equals(TrashScope.ALL)
            ? completeFilter(unknown)
            : new TrashDirectoryFilter(namespace, meta, missing -> {});
    new TrashDirectoryWalk(
            namespace,
            scope,
            filter,
            order,
            (directory, path) -> visitEntries(directory, path, visitor))
        .walk(start, directories.path());
    for (Inode directory : unknown) {
      visitEntries(directory, UNKNOWN, visitor);
    }
  }

  /**
   * Visits the entries deleted from a directory. In place of a subdirectory that another user has
   * deleted, it visits the entries deleted from that.
   */
  void visitEntries(Inode directory, ByteString path, SameNameVisitor visitor) throws IOException {
    if (!maySearch(directory)) {
      return;
    }
    scope.cancellation().check();
    boolean mayList = scope.caller().may(directory, JobCaller.READ | JobCaller.SEARCH);
    TrashEntryIterator names = trash.names(idOf(directory));
    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      scope.cancellation().check();
      List<TrashEntry> visible = included(path, same);
      if (!visible.isEmpty()) {
        visitor.visit(visible);
      }
      for (Inode inode : same) {
        TrashEntry entry = TrashEntry.in(path, inode);
        if (mayList && !scope.includes(entry) && !scope.isMountPoint(entry.path())) {
          visitEntries(inode, entry.path(), visitor);
        }
      }
    }
  }

  /** Visits the entries deleted from a directory, which may itself be in the trash. */
  public void visitChildren(TrashEntry directory, SameNameVisitor visitor) throws IOException {
    visitEntries(directory.inode(), directory.path(), visitor);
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

  /** Visits every entry that was deleted below an existing directory, at any depth. */
  public void visitAllBelow(ByteString path, TrashEntryVisitor visitor) throws IOException {
    visitBelow(
        path,
        same -> {
          for (TrashEntry removed : same) {
            visitRecursively(removed, visitor);
          }
        });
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
    lines.visit(at(path));
    Directories directories = resolve(FileNameCodec.names(path));
    for (Inode deleted : directories.deleted()) {
      visitEntries(deleted, directories.path(), lines);
    }
    Inode existing = directories.existing();
    if (existing != null && !scope.caller().may(existing, JobCaller.READ)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "permission denied: you may not list this directory; name a path below it");
    }
    visitExisting(directories, Order.PARENTS_FIRST, lines);
  }

  private long retentionMillis(Trashed item) {
    return item.hasRetentionSeconds()
        ? Math.min(retentionMillis, 1000 * Integer.toUnsignedLong(item.getRetentionSeconds()))
        : retentionMillis;
  }

  private TrashListing describe(TrashEntry removed) throws IOException {
    TrashTotals totals = totals(removed);
    Inode inode = removed.inode();
    return TrashListing.newBuilder()
        .setInode(inode.getId())
        .setType(inode.getType())
        .setRemovedMillis(inode.getTrashed().getTime())
        .setKeptUntilMillis(inode.getTrashed().getTime() + retentionMillis(inode.getTrashed()))
        .setDeleter(inode.getTrashed().getDeleter())
        .setFiles(totals.files())
        .setDirectories(totals.directories())
        .setBytes(totals.bytes())
        .build();
  }
}
