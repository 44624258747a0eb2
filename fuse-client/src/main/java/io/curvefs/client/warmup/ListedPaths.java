package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient.WholeEntry;
import io.curvefs.client.meta.NamespaceClient.WholePage;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Looks up the paths of a list, in whatever order it is. The more of them a directory has, the more
 * of it is listed: a page brings the attributes of thousands of files at the price of a few
 * lookups. At worst, with one page for so many lookups, a list costs twice what lookups alone
 * would. For one thread.
 */
final class ListedPaths {
  /** Of a page, in lookups. */
  private static final int PAGE_PRICE = 8;

  /** Names with their attributes: some 15 MiB. */
  private static final int NAMES_MAX = 50_000;

  private final FileTree tree;
  private final Paths paths;
  private final int namesMax;

  /** The one that was used last is the last. */
  private final Map<ByteString, Directory> directories = new LinkedHashMap<>(16, 0.75f, true);

  /** In all directories, and of these. */
  private int names;

  /** What has been listed of a directory, from its first name on. */
  private static final class Directory {
    final Map<ByteString, Attributes> children = new HashMap<>();
    ByteString end = ByteString.EMPTY;
    boolean whole;

    /** Paths looked up since the last page. */
    int lookups;
  }

  ListedPaths(FileTree tree, Paths paths) {
    this(tree, paths, NAMES_MAX);
  }

  ListedPaths(FileTree tree, Paths paths, int namesMax) {
    this.tree = tree;
    this.paths = paths;
    this.namesMax = namesMax;
  }

  /** As {@link Paths#resolve}. */
  Attributes resolve(ByteString path) throws IOException {
    int slash = path.size() - 1;
    while (slash > 0 && path.byteAt(slash) != '/') {
      slash--;
    }
    ByteString parent = path.substring(0, slash);
    ByteString name = path.substring(slash + 1);
    Directory directory = directory(parent);
    Attributes found = directory.children.get(name);
    if (found == null && directory.lookups >= PAGE_PRICE && !directory.whole) {
      list(parent, directory);
      found = directory.children.get(name);
    }
    directory.lookups++;
    return found == null || found.type() == FileType.SYMLINK ? paths.resolve(path) : found;
  }

  private Directory directory(ByteString path) {
    Directory known = directories.get(path);
    if (known != null) {
      return known;
    }
    makeRoom(null, 1);
    names++;
    Directory directory = new Directory();
    directories.put(path, directory);
    return directory;
  }

  private void list(ByteString path, Directory directory) throws IOException {
    directory.lookups = 0;
    Attributes parent = paths.resolve(path.isEmpty() ? Paths.ROOT : path);
    WholePage page = tree.list(parent.id(), directory.end);
    makeRoom(directory, page.entries().size());
    for (WholeEntry child : page.entries()) {
      directory.end = child.name();
      if (child.attributes() != null
          && directory.children.put(child.name(), child.attributes()) == null) {
        names++;
      }
    }
    directory.whole = page.last() || page.entries().isEmpty();
  }

  /**
   * Forgets what was used longest ago.
   *
   * @param listed the directory that goes on behind the names it forgets; null: none
   */
  private void makeRoom(@Nullable Directory listed, int more) {
    Iterator<Directory> oldest = directories.values().iterator();
    while (names + more > namesMax && oldest.hasNext()) {
      Directory directory = oldest.next();
      names -= directory.children.size();
      directory.children.clear();
      if (directory != listed) {
        oldest.remove();
        names--;
      }
    }
  }
}
