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
 * Resolves the paths of a list in any order. The more paths fall in one directory, the more of that
 * directory is listed: one page returns the attributes of thousands of files for the cost of a few
 * lookups. A page is fetched only after lookups of equal cost, so the worst case is twice the cost
 * of lookups alone. Not thread-safe.
 */
final class ListedPaths {
  /** The cost of a listing page, in lookups. */
  private static final int PAGE_PRICE = 8;

  /** Maximum number of cached entries with attributes: about 15 MiB. */
  private static final int NAMES_MAX = 50_000;

  private final FileTree tree;
  private final Paths paths;
  private final int namesMax;

  /** In least-recently-used order. */
  private final Map<ByteString, Directory> directories = new LinkedHashMap<>(16, 0.75f, true);

  /** Number of cached entries in all directories, plus the directories themselves. */
  private int names;

  /** The part of a directory that has been listed so far, from its start. */
  private static final class Directory {
    final Map<ByteString, Attributes> children = new HashMap<>();
    ByteString end = ByteString.EMPTY;
    boolean whole;

    /** Number of lookups since the last page. */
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

  /** Resolves a path like {@link Paths#resolve}. */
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
   * Evicts the least recently used directories.
   *
   * @param listed the directory being listed, which may lose its entries but keeps its cursor; null
   *     if none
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
