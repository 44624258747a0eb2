package io.curvefs.client.vfs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.proto.DirectoryEntry;
import java.lang.ref.SoftReference;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Compactly records the positions that a directory listing has assigned to entries: for each page
 * its start-after name and its last name, and for each entry a 64-bit hash. Not thread-safe.
 */
final class DirectoryOffsetIndex {
  /**
   * Maximum number of hashes kept (8 MiB). The most recently visited pages keep theirs. In older
   * pages, or under memory pressure, positions are assigned by counting the entries present when
   * the page is revisited.
   */
  private static final int NAMES_MAX = 1 << 20;

  private static final long FNV_OFFSET = 0xcbf29ce484222325L;
  private static final long FNV_PRIME = 0x100000001b3L;

  private final int namesMax;
  private final List<ListingPage> pages = new ArrayList<>();

  /** Index of the first page whose hashes have not been discarded. */
  private int firstKept;

  private int namesKept;

  /**
   * Strong reference to the hashes of the last visited page, so that the listing misses no entry
   * when it resumes.
   */
  @SuppressWarnings("UnusedVariable") // prevents garbage collection
  private long @Nullable [] latest;

  /** Whether the last page reaches the end of the directory. */
  private boolean complete;

  DirectoryOffsetIndex() {
    this(NAMES_MAX);
  }

  /**
   * Creates an empty index.
   *
   * @param namesMax the maximum number of hashes kept
   */
  DirectoryOffsetIndex(int namesMax) {
    this.namesMax = namesMax;
  }

  /**
   * A page as it was first listed. No two pages are equal, because each has its own reference.
   *
   * @param number the position of its first entry
   * @param after the name that precedes its first entry
   */
  record ListingPage(
      long number,
      ByteString after,
      ByteString last,
      int count,
      SoftReference<long[]> hashReference) {
    /** Returns the hashes of the names, or null if they have been discarded. */
    long @Nullable [] hashes() {
      return hashReference.get();
    }

    boolean contains(long wanted) {
      return wanted >= number && wanted - number < count;
    }

    boolean endsBefore(ByteString name) {
      return ByteString.unsignedLexicographicalComparator().compare(last, name) < 0;
    }

    /**
     * Returns a function from a name to its position relative to the page's first entry, or to -1
     * if it was not in the page. It must be called with the page's names in order.
     */
    ToIntFunction<ByteString> positions() {
      long[] known = hashes();
      if (known == null) {
        int[] next = {0};
        return name -> next[0] < count ? next[0]++ : -1;
      }
      Map<Long, Integer> byHash = new HashMap<>();
      for (int position = 0; position < count; position++) {
        byHash.put(known[position], position);
      }
      return name -> byHash.getOrDefault(hash(name), -1);
    }
  }

  /** Resets the index when the listing restarts. */
  void clear() {
    pages.clear();
    firstKept = 0;
    namesKept = 0;
    complete = false;
  }

  /** Returns the position after the last recorded entry. */
  long end() {
    return pages.isEmpty() ? 0 : last().number + last().count;
  }

  boolean complete() {
    return complete;
  }

  /** Returns the name after which the next page starts. */
  ByteString lastName() {
    return pages.isEmpty() ? ByteString.EMPTY : last().last;
  }

  private ListingPage last() {
    return pages.get(pages.size() - 1);
  }

  /** Assigns positions to the entries that follow {@link #lastName}. */
  ListingPage add(List<DirectoryEntry> entries, boolean end) {
    return add(
        entries.isEmpty() ? lastName() : entries.get(entries.size() - 1).getName(),
        entries.size(),
        entries.stream().mapToLong(entry -> hash(entry.getName())).toArray(),
        end);
  }

  /**
   * Adds a page without its entries.
   *
   * @param hashes null if they are unknown
   */
  @CanIgnoreReturnValue
  ListingPage add(ByteString last, int count, long @Nullable [] hashes, boolean end) {
    ListingPage page = new ListingPage(end(), lastName(), last, count, new SoftReference<>(hashes));
    if (hashes != null) {
      latest = hashes;
    }
    pages.add(page);
    complete = end || count == 0;
    namesKept += page.count;
    for (; namesKept > namesMax; firstKept++) {
      ListingPage oldest = pages.get(firstKept);
      oldest.hashReference.clear();
      namesKept -= oldest.count;
    }
    return page;
  }

  List<ListingPage> pages() {
    return List.copyOf(pages);
  }

  /** Returns the page that contains a position, which must be less than {@link #end}. */
  ListingPage find(long number) {
    int at = pages.size() - 1;
    while (pages.get(at).number > number) {
      at--;
    }
    ListingPage page = pages.get(at);
    latest = page.hashes();
    return page;
  }

  /** Successors read these hashes, so the function is part of the state's format. */
  private static long hash(ByteString name) {
    long hash = FNV_OFFSET;
    for (int i = 0; i < name.size(); i++) {
      hash = (hash ^ (name.byteAt(i) & 0xff)) * FNV_PRIME;
    }
    return hash;
  }
}
