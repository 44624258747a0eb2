package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient.WholeEntry;
import io.curvefs.client.meta.NamespaceClient.WholePage;
import io.curvefs.client.meta.PagedTreeWalker;
import io.curvefs.client.meta.PagedTreeWalker.Cursor;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Goes through trees, page by page: however large a directory is, one page of each level is in
 * memory. Every name is reported once, as a file, a directory that is walked, a skip or a failure.
 * For one thread.
 */
final class TreeWalk {
  /** Directories one within the other: more than a path of PATH_MAX can name. */
  private static final int DEPTH_MAX = 2048;

  /** Directories that were reached through symbolic links; later ones are not followed. */
  private static final int LINKED_MAX = 100_000;

  private final FileTree tree;
  private final Paths paths;
  private final Visitor visitor;
  private final Set<InodeId> linked = new HashSet<>();

  /** What becomes of the names; of all but files nothing, unless it is said. */
  @FunctionalInterface
  interface Visitor {
    /** A regular file, perhaps behind a symbolic link. */
    void file(ByteString path, Attributes attributes) throws InterruptedException;

    default void skipped(ByteString path, String reason) {}

    /** What is at the path could not be looked at. */
    default void failed(ByteString path, String reason) {}

    /** The names of a directory behind {@code after} could not be listed. */
    default void unlisted(ByteString path, ByteString after, String reason) {}
  }

  /** A directory and the chain of directories through which the walk reached it. */
  private record Directory(ByteString path, InodeId id, @Nullable Directory parent, int depth) {
    Directory child(ByteString childPath, InodeId childId) {
      return new Directory(childPath, childId, this, depth + 1);
    }

    boolean isWithin(InodeId other) {
      Directory at = this;
      while (at != null && !at.id.equals(other)) {
        at = at.parent;
      }
      return at != null;
    }
  }

  TreeWalk(FileTree tree, Paths paths, Visitor visitor) {
    this.tree = tree;
    this.paths = paths;
    this.visitor = visitor;
  }

  /** Walks what is at a path and has been looked at. */
  void walk(ByteString path, Attributes attributes) throws InterruptedException {
    if (attributes.isDirectory()) {
      walkDirectory(path, attributes.id(), ByteString.EMPTY);
    } else {
      leaf(path, attributes);
    }
  }

  /** Walks a directory, from the names behind {@code after} on. */
  void walkDirectory(ByteString path, InodeId directory, ByteString after)
      throws InterruptedException {
    PagedTreeWalker<Directory> walker =
        new PagedTreeWalker<>(new Directory(path, directory, null, 1), after);
    while (walker.hasNext()) {
      list(walker, walker.next());
    }
  }

  private void list(PagedTreeWalker<Directory> walker, Cursor<Directory> cursor)
      throws InterruptedException {
    Directory directory = cursor.directory();
    if (directory.depth > DEPTH_MAX) {
      visitor.failed(
          directory.path, "more than " + DEPTH_MAX + " directories, one within the other");
      return;
    }
    WholePage page;
    try {
      page = tree.list(directory.id, cursor.after());
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.ENOENT) {
        visitor.skipped(directory.path, Reasons.VANISHED);
      } else {
        visitor.unlisted(directory.path, cursor.after(), Reasons.of(e));
      }
      return;
    }
    List<Directory> subdirectories = new ArrayList<>();
    for (WholeEntry child : page.entries()) {
      Attributes attributes = child.attributes();
      ByteString path = Paths.join(directory.path, child.name());
      if (attributes == null) {
        visitor.skipped(path, Reasons.VANISHED);
      } else if (attributes.isDirectory()) {
        subdirectories.add(directory.child(path, attributes.id()));
      } else if (attributes.type() == FileType.SYMLINK) {
        follow(directory, path, subdirectories);
      } else {
        leaf(path, attributes);
      }
    }
    walker.listed(cursor, page.resumeAfter(), subdirectories);
  }

  private void follow(Directory directory, ByteString path, List<Directory> subdirectories)
      throws InterruptedException {
    try {
      Attributes target = paths.resolve(path);
      if (!target.isDirectory()) {
        leaf(path, target);
      } else if (directory.isWithin(target.id()) || linked.size() >= LINKED_MAX) {
        visitor.skipped(path, "a symbolic link to a directory that is being walked");
      } else if (!linked.add(target.id())) {
        visitor.skipped(path, "a symbolic link to a directory that has been walked");
      } else {
        subdirectories.add(directory.child(path, target.id()));
      }
    } catch (Paths.NotFollowedException e) {
      visitor.skipped(path, String.valueOf(e.getMessage()));
    } catch (IOException e) {
      if (Reasons.isAbsence(e)) {
        visitor.skipped(path, "a symbolic link to nothing");
      } else {
        visitor.failed(path, Reasons.of(e));
      }
    }
  }

  private void leaf(ByteString path, Attributes attributes) throws InterruptedException {
    if (attributes.isRegular()) {
      visitor.file(path, attributes);
    } else {
      visitor.skipped(path, Reasons.ofIrregular(attributes.type()));
    }
  }
}
