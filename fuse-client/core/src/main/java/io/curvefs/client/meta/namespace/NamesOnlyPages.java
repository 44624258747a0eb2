package io.curvefs.client.meta.namespace;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import java.util.Comparator;
import java.util.HashSet;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The pages of one directory that were listed without attributes. Detects from the lookups that
 * follow whether the attributes are used after all. Thread-safe.
 *
 * <p>A directory of several pages is listed this way if its names cannot be cached, or if it has
 * changed recently and is listed again and again, like a checkpoint. Its first {@code ls -l} then
 * costs a few lookups and up to one more request per page.
 */
final class NamesOnlyPages {
  /** The ranks of a host may look up their own shards without causing a refetch. */
  static final int LOOKED_UP_NAMES_MAX = 16;

  private static final int PAGES_MAX = 4096;
  private static final Comparator<ByteString> ORDER =
      ByteString.unsignedLexicographicalComparator();

  /** The last name of each page, by the name after which it starts. */
  @GuardedBy("this")
  private final NavigableMap<ByteString, ByteString> pages = new TreeMap<>(ORDER);

  @GuardedBy("this")
  private final Set<ByteString> lookedUp = new HashSet<>();

  synchronized void add(ByteString after, ByteString last) {
    pages.subMap(after, last).clear(); // from earlier listings
    pages.put(after, last);
  }

  /** Whether further pages of the directory should be requested with attributes. */
  synchronized boolean needsAttributes() {
    return lookedUp.size() > LOOKED_UP_NAMES_MAX || pages.size() >= PAGES_MAX;
  }

  /**
   * Records a lookup that missed the cache.
   *
   * @return the start of the page to refetch, or null. Each page is returned once
   */
  synchronized @Nullable ByteString onMiss(ByteString name) {
    Map.Entry<ByteString, ByteString> page = pages.lowerEntry(name);
    if (page == null || ORDER.compare(name, page.getValue()) > 0) {
      return null;
    }
    if (lookedUp.size() <= LOOKED_UP_NAMES_MAX) {
      lookedUp.add(name);
    }
    if (!needsAttributes()) {
      return null;
    }
    pages.remove(page.getKey());
    return page.getKey();
  }
}
