package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient.EntryWithAttributes;
import io.curvefs.client.meta.namespace.NamespaceClient.PageWithAttributes;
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
final class BulkPathResolver {
  /** The cost of a listing page, in lookups. */
  private static final int PAGE_COST = 8;

  /** The heap of a cached entry with its attributes. */
  static final int NAME_BYTES = 300;

  static final int INCLUDED_BYTES = 512 << 10;

  /** Maximum number of cached entries, if the budget has room for them. */
  private static final int NAMES_MAX = 50_000;

  private final WarmupNamespace tree;
  private final WarmupPathResolver paths;
  private final MemoryAllowance memory;

  /** In least-recently-used order. */
  private final Map<ByteString, CachedListing> directories = new LinkedHashMap<>(16, 0.75f, true);

  /** Number of cached entries in all directories, plus the directories themselves. */
  private int names;

  /** The part of a directory that has been listed so far, from its start. */
  private static final class CachedListing {
    final Map<ByteString, Attributes> children = new HashMap<>();
    ByteString end = ByteString.EMPTY;
    boolean complete;

    /** The number of entries that the directory itself counts as. */
    int weight;

    /** Number of lookups since the last page. */
    int lookups;
  }

  BulkPathResolver(WarmupNamespace tree, WarmupPathResolver paths, MemoryAllowance memory) {
    this.tree = tree;
    this.paths = paths;
    this.memory = memory;
  }

  /** Resolves a path like {@link WarmupPathResolver#resolve}. */
  Attributes resolve(ByteString path) throws IOException {
    int slash = path.size() - 1;
    while (slash > 0 && path.byteAt(slash) != '/') {
      slash--;
    }
    ByteString parent = path.substring(0, slash);
    ByteString name = path.substring(slash + 1);
    CachedListing directory = directory(parent);
    Attributes found = directory.children.get(name);
    if (found == null && directory.lookups >= PAGE_COST && !directory.complete) {
      list(parent, directory);
      found = directory.children.get(name);
    }
    directory.lookups++;
    return found == null || found.type() == FileType.SYMLINK ? paths.resolve(path) : found;
  }

  private CachedListing directory(ByteString path) {
    CachedListing known = directories.get(path);
    if (known != null) {
      return known;
    }
    CachedListing directory = new CachedListing();
    directory.weight = 1 + path.size() / NAME_BYTES;
    evictToFit(null, directory.weight);
    names += directory.weight;
    directories.put(path, directory);
    return directory;
  }

  private void list(ByteString path, CachedListing directory) throws IOException {
    directory.lookups = 0;
    Attributes parent = paths.resolve(path.isEmpty() ? WarmupPathResolver.ROOT : path);
    paths.requireSearchable(parent); // only names that the user supplies are returned
    PageWithAttributes page = tree.list(parent.id(), directory.end);
    evictToFit(directory, page.entries().size());
    for (EntryWithAttributes child : page.entries()) {
      directory.end = child.name();
      if (child.attributes() != null
          && !paths.isCovered(parent.id(), child.name())
          && directory.children.put(child.name(), child.attributes()) == null) {
        names++;
      }
    }
    directory.complete = page.last() || page.entries().isEmpty();
  }

  private boolean hasRoomFor(int count) {
    return count <= NAMES_MAX && memory.tryResize((long) count * NAME_BYTES);
  }

  /**
   * Evicts the least recently used directories.
   *
   * @param listed the directory being listed, which may lose its entries but keeps its cursor; null
   *     if none
   */
  private void evictToFit(@Nullable CachedListing listed, int more) {
    Iterator<CachedListing> oldest = directories.values().iterator();
    while (!hasRoomFor(names + more) && oldest.hasNext()) {
      CachedListing directory = oldest.next();
      names -= directory.children.size();
      directory.children.clear();
      if (directory != listed) {
        oldest.remove();
        names -= directory.weight;
      }
    }
  }
}
