package io.curvefs.cli.trash;

import com.google.protobuf.ByteString;
import io.curvefs.cli.paths.DirectoryPathResolver;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.TrashClient;
import io.curvefs.client.meta.TrashEntryIterator;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Finds trash entries by their former paths. Not thread-safe. */
public final class TrashPathFinder {
  /** The placeholder path for a directory that neither exists nor is in the trash. */
  private static final ByteString UNKNOWN = ByteString.copyFromUtf8("?");

  private final NamespaceClient namespace;
  private final TrashClient trash;

  public TrashPathFinder(NamespaceClient namespace) {
    this.namespace = namespace;
    this.trash = namespace.meta().trash();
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

  /**
   * Returns the entries that had exactly this path, most recently deleted first. Their ancestors
   * may also be in the trash.
   */
  public List<TrashEntry> at(ByteString path) throws ErrorCodeException {
    List<ByteString> names = FileNameCodec.names(path);
    InodeId directory = InodeId.ROOT;
    for (int i = 0; i < names.size() - 1; i++) {
      InodeId next = subdirectory(directory, names.get(i));
      if (next == null) {
        return List.of();
      }
      directory = next;
    }
    return names.isEmpty()
        ? List.of()
        : removed(
            joined(names.subList(0, names.size() - 1)),
            trash.named(directory, names.get(names.size() - 1)));
  }

  private @Nullable InodeId subdirectory(InodeId directory, ByteString name)
      throws ErrorCodeException {
    try {
      return namespace.child(directory, name);
    } catch (ErrorCodeException e) {
      switch (e.errorCode()) {
        case ENOENT, ENOTDIR, ESTALE -> {} // ESTALE: the directory itself is in the trash
        default -> throw e;
      }
    }
    return trash.named(directory, name).stream()
        .filter(inode -> inode.getType() == FileType.DIRECTORY)
        .findFirst()
        .map(inode -> new InodeId(inode.getId()))
        .orElse(null);
  }

  /**
   * Resolves an existing directory.
   *
   * @throws ErrorCodeException ENOENT or ENOTDIR
   */
  public InodeId directory(ByteString path) throws ErrorCodeException {
    return new DirectoryPathResolver(namespace).find(path);
  }

  private static ByteString joined(List<ByteString> names) {
    ByteString path = ByteString.EMPTY;
    for (ByteString name : names) {
      path = path.concat(TrashEntry.SLASH).concat(name);
    }
    return path;
  }

  private static List<TrashEntry> removed(ByteString directory, List<Inode> same) {
    return same.stream().map(inode -> TrashEntry.in(directory, inode)).toList();
  }

  /**
   * Visits the entries deleted from existing directories at or below a path, ordered by directory
   * path and then by name.
   */
  public void visitBelow(ByteString path, SameNameVisitor visitor) throws IOException {
    ByteString top = joined(FileNameCodec.names(path));
    DirectoryPathResolver paths = new DirectoryPathResolver(namespace);
    Map<ByteString, List<InodeId>> directories =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    for (InodeId directory : trash.directories()) {
      ByteString known = paths.of(directory);
      ByteString where = known == null ? UNKNOWN : known;
      if (top.isEmpty() || where.equals(top) || where.startsWith(top.concat(TrashEntry.SLASH))) {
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
      visitor.visit(removed(path, same));
    }
  }

  /** Visits the entries deleted from a directory that is itself in the trash. */
  public void visitChildren(TrashEntry directory, SameNameVisitor visitor) throws IOException {
    names(directory.id(), directory.path(), visitor);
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
}
