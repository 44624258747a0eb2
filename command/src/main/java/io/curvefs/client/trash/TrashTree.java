package io.curvefs.client.trash;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.meta.TrashClient;
import io.curvefs.client.meta.TrashedNames;
import io.curvefs.client.paths.DirectoryPaths;
import io.curvefs.client.text.RawText;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Finds what was removed by the path that it had. For one thread. */
public final class TrashTree {
  /** Stands for the path of a directory that is neither there nor in the trash. */
  private static final ByteString UNKNOWN = ByteString.copyFromUtf8("?");

  private final NamespaceClient namespace;
  private final TrashClient trash;

  public TrashTree(NamespaceClient namespace) {
    this.namespace = namespace;
    this.trash = namespace.meta().trash();
  }

  /** Takes all that had one name of a directory, the last removed first. */
  @FunctionalInterface
  public interface NameVisitor {
    void visit(List<Removed> same) throws IOException;
  }

  /** Takes one thing. */
  @FunctionalInterface
  public interface Visitor {
    void visit(Removed removed) throws IOException;
  }

  /**
   * What had just this path, the last removed first. Directories on the way may be in the trash
   * too.
   */
  public List<Removed> at(ByteString path) throws RefusedException {
    List<ByteString> names = RawText.names(path);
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
      throws RefusedException {
    try {
      return namespace.child(directory, name);
    } catch (RefusedException e) {
      switch (e.refusal()) {
        case ENOENT, ENOTDIR, ESTALE -> {} // of a directory that is in the trash itself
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
   * A directory that is there.
   *
   * @throws RefusedException ENOENT, ENOTDIR
   */
  public InodeId directory(ByteString path) throws RefusedException {
    return new DirectoryPaths(namespace).find(path);
  }

  private static ByteString joined(List<ByteString> names) {
    ByteString path = ByteString.EMPTY;
    for (ByteString name : names) {
      path = path.concat(Removed.SLASH).concat(name);
    }
    return path;
  }

  private static List<Removed> removed(ByteString directory, List<Inode> same) {
    return same.stream().map(inode -> Removed.in(directory, inode)).toList();
  }

  /**
   * Visits what was removed in directories that are there, from a path on down; in the order of
   * their paths, and of the names.
   */
  public void below(ByteString path, NameVisitor visitor) throws IOException {
    ByteString top = joined(RawText.names(path));
    DirectoryPaths paths = new DirectoryPaths(namespace);
    Map<ByteString, List<InodeId>> directories =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());
    for (InodeId directory : trash.directories()) {
      ByteString known = paths.of(directory);
      ByteString where = known == null ? UNKNOWN : known;
      if (top.isEmpty() || where.equals(top) || where.startsWith(top.concat(Removed.SLASH))) {
        directories.computeIfAbsent(where, w -> new ArrayList<>()).add(directory);
      }
    }
    for (Map.Entry<ByteString, List<InodeId>> place : directories.entrySet()) {
      for (InodeId directory : place.getValue()) {
        names(directory, place.getKey(), visitor);
      }
    }
  }

  private void names(InodeId directory, ByteString path, NameVisitor visitor) throws IOException {
    TrashedNames names = trash.names(directory);
    for (List<Inode> same = names.next(); !same.isEmpty(); same = names.next()) {
      visitor.visit(removed(path, same));
    }
  }

  /** Visits what was removed in a directory that was removed itself. */
  public void inside(Removed directory, NameVisitor visitor) throws IOException {
    names(directory.id(), directory.path(), visitor);
  }

  /** Visits all that was removed in something that was removed, at any depth, then that itself. */
  public void whole(Removed top, Visitor visitor) throws IOException {
    if (top.isDirectory()) {
      inside(
          top,
          same -> {
            for (Removed removed : same) {
              whole(removed, visitor);
            }
          });
    }
    visitor.visit(top);
  }

  /** Adds up something removed, with all that was removed in it. */
  public RemovedTotals totals(Removed top) throws IOException {
    RemovedTotals[] totals = {RemovedTotals.NONE};
    whole(top, removed -> totals[0] = totals[0].plus(removed.inode()));
    return totals[0];
  }
}
