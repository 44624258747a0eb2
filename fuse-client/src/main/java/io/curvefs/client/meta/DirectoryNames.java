package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.lease.HeldLeases;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches complete directory listings. If a directory was fully listed under a lease and only this
 * mount has changed it since, listing it and looking up names before a create need no request. A
 * directory prefetched by a tree walk is also listed from the cache until the entry timeout
 * expires. When names are looked up one by one, a page of the listing is prefetched once the
 * lookups have cost about as much as that page. Thread-safe.
 */
final class DirectoryNames {
  /**
   * The cost of the first page, in lookups. It is low because most directories are small or newly
   * created.
   */
  static final int FIRST_PRICE = 2;

  static final int FIRST_NAMES = 64;

  /** What a page of {@link #NAMES} costs, in lookups. */
  static final int PRICE = 8;

  static final int NAMES = 256;

  /**
   * Tombstone for an entry that this mount removed; an in-flight page may still contain the entry.
   */
  private static final Dentry GONE = Dentry.getDefaultInstance();

  private static final int DIRECTORY_WEIGHT = 16;

  /** The number of change counters, which directories share by hash. */
  private static final int STRIPES = 1024;

  private final Pages pages;
  private final long keptNanos;
  private final LongSupplier nanoTime;
  private final Cache<InodeId, Directory> directories;
  private final AtomicLongArray changes = new AtomicLongArray(STRIPES);

  /**
   * Fetches a page of a listing. The implementation also caches the entries and attributes in the
   * response.
   */
  interface Pages {
    MetaClient.Answer list(InodeId directory, ByteString after, int max) throws RefusedException;
  }

  private static final class Directory {
    @GuardedBy("this")
    private int lookups;

    /** Whether a prefetch triggered by lookups is in flight. */
    @GuardedBy("this")
    private boolean isAsking;

    @GuardedBy("this")
    private int price = FIRST_PRICE;

    @GuardedBy("this")
    private int max = FIRST_NAMES;

    /** The last name that was listed. */
    @GuardedBy("this")
    private ByteString end = ByteString.EMPTY;

    @GuardedBy("this")
    private boolean isWhole;

    /** The entries up to {@code end}, plus later ones created by this mount. */
    @GuardedBy("this")
    private final TreeMap<ByteString, Dentry> names =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());

    /** The lease stamp of the first page, or null if that page was not leased. */
    @GuardedBy("this")
    private HeldLeases.@Nullable Question leased;

    @GuardedBy("this")
    private long since;

    /** Whether the listing was started by a prefetching tree walk. */
    @GuardedBy("this")
    private boolean isWalked;

    /** The directory's version when the first page was listed. */
    @GuardedBy("this")
    private long version;

    /** Counts resets. Pages requested before the last reset are discarded. */
    @GuardedBy("this")
    private int beginnings;

    /** Whether the cached entries are still valid, so that further pages may be added. */
    @GuardedBy("this")
    private boolean isTrue(InodeId directory, long now, long keptNanos) {
      return leased != null ? leased.holdsNames(directory) : now - since < keptNanos;
    }

    /**
     * Prepares for a page request. A request for the first page resets the listing, because that
     * page reflects all earlier changes by this mount.
     */
    @GuardedBy("this")
    private void ask(
        InodeId directory, ByteString after, boolean isWalk, long now, long keptNanos) {
      if (!isTrue(directory, now, keptNanos)
          || (after.isEmpty() && (!isWhole || (isWalk && leased == null)))) {
        reset(now);
        isWalked = isWalk;
      }
    }

    @GuardedBy("this")
    private void reset(long now) {
      end = ByteString.EMPTY;
      isWhole = false;
      names.clear();
      leased = null;
      since = now;
      beginnings++;
    }

    @GuardedBy("this")
    private void listed(InodeId directory, ByteString after, MetaClient.Answer answer) {
      ReadReply page = answer.reply();
      if (after.isEmpty()) {
        leased = answer.leased(directory);
        version = page.getInodesCount() == 0 ? 0 : page.getInodes(0).getVersion();
      }
      int count = page.getEntriesCount();
      for (DirectoryEntry entry : page.getEntriesList()) {
        names.putIfAbsent(entry.getName(), entry.getDentry());
      }
      end = count == 0 ? after : page.getEntries(count - 1).getName();
      isWhole = page.getEnd() || count == 0;
      if (isWhole) {
        names.values().removeIf(dentry -> dentry.getChild() == 0);
      }
    }

    @GuardedBy("this")
    private void change(ByteString name, @Nullable Dentry dentry) {
      if (dentry == null && isWhole) {
        names.remove(name);
      } else {
        names.put(name, dentry == null ? GONE : dentry);
      }
    }

    /** Whether the listing is complete and covered by a valid lease. */
    @GuardedBy("this")
    private boolean isKnown(InodeId directory) {
      return isWhole && leased != null && leased.holdsNames(directory);
    }

    /**
     * Whether the listing is complete, was prefetched by a walk, and is recent enough to serve
     * without a lease.
     *
     * @param last the directory's last cached attributes, regardless of age
     */
    @GuardedBy("this")
    private boolean isFresh(
        InodeId directory, @Nullable Attributes last, long now, long keptNanos) {
      return isWhole
          && isWalked
          && now - since < keptNanos
          && (leased == null || !leased.isForgotten(directory))
          && (last == null || last.version() <= version);
    }
  }

  /**
   * Creates an empty cache.
   *
   * @param kept how long unleased entries may be served before the directory's listing is reset
   * @param namesMax the approximate maximum number of cached entries
   */
  DirectoryNames(Pages pages, Duration kept, int namesMax, LongSupplier nanoTime) {
    this.pages = pages;
    this.keptNanos = kept.toNanos();
    this.nanoTime = nanoTime;
    this.directories =
        Caffeine.newBuilder()
            .maximumWeight(namesMax)
            .weigher((InodeId id, Directory directory) -> weight(directory))
            .build();
  }

  private static int weight(Directory directory) {
    synchronized (directory) {
      return DIRECTORY_WEIGHT + directory.names.size();
    }
  }

  /**
   * Handles a lookup miss in the directory, and prefetches a page if enough lookups have
   * accumulated.
   *
   * @return whether a page was fetched, so that the name may now be cached
   */
  boolean lookUp(InodeId directory) {
    Directory known = directories.getIfPresent(directory);
    if (known == null) {
      return false;
    }
    Asked asked;
    int max;
    synchronized (known) {
      if (known.isAsking || known.lookups < known.price) {
        return false;
      }
      known.ask(directory, known.end, false, nanoTime.getAsLong(), keptNanos);
      if (known.isWhole) {
        return false;
      }
      asked = new Asked(directory, known, known.end, known.beginnings);
      max = known.max;
      known.isAsking = true;
      known.lookups = 0;
      known.price = PRICE;
      known.max = NAMES;
    }
    try {
      listed(asked, pages.list(directory, asked.after, max));
      return true;
    } catch (RefusedException e) {
      return false; // the individual lookup that follows reports the error
    } finally {
      synchronized (known) {
        known.isAsking = false;
      }
    }
  }

  private static int stripe(InodeId directory) {
    return Math.floorMod(Long.hashCode(directory.value() * 0x9E3779B97F4A7C15L), STRIPES);
  }

  /** Returns a counter that changes whenever this mount modifies the directory's entries. */
  long changesOf(InodeId directory) {
    return changes.get(stripe(directory));
  }

  /**
   * Counts an individual lookup whose response stays valid long enough to make prefetching
   * worthwhile.
   */
  void lookedUp(InodeId directory) {
    Directory known = directories.get(directory, absent -> new Directory());
    synchronized (known) {
      known.lookups++;
    }
  }

  /** A page request that is about to be sent. */
  static final class Asked {
    private final InodeId directory;
    private final Directory known;
    private final ByteString after;
    private final int beginning;

    private Asked(InodeId directory, Directory known, ByteString after, int beginning) {
      this.directory = directory;
      this.known = known;
      this.after = after;
      this.beginning = beginning;
    }
  }

  /**
   * Registers a request for the entries after a name; {@link #listed} may follow.
   *
   * @param isWalk whether this is a prefetching walk, whose result may be served to other callers
   *     for a limited time
   */
  Asked ask(InodeId directory, ByteString after, boolean isWalk) {
    Directory known = directories.get(directory, absent -> new Directory());
    synchronized (known) {
      known.ask(directory, after, isWalk, nanoTime.getAsLong(), keptNanos);
      return new Asked(directory, known, after, known.beginnings);
    }
  }

  void listed(Asked asked, MetaClient.Answer page) {
    synchronized (asked.known) {
      if (asked.known.beginnings != asked.beginning
          || asked.known.isWhole
          || !asked.known.end.equals(asked.after)) {
        return;
      }
      asked.known.listed(asked.directory, asked.after, page);
    }
    weigh(asked.directory, asked.known);
  }

  /**
   * Updates the cache weight of a directory that has grown. An evicted directory is not reinserted,
   * because it may have missed changes.
   */
  private void weigh(InodeId directory, Directory known) {
    directories.asMap().replace(directory, known, known);
  }

  /**
   * Records that this mount has changed a directory entry.
   *
   * @param dentry the new entry, or null if it was removed
   */
  void changed(InodeId directory, ByteString name, @Nullable Dentry dentry) {
    Directory known = directories.getIfPresent(directory);
    if (known != null) {
      boolean weighsMore;
      synchronized (known) {
        known.change(name, dentry);
        weighsMore = Integer.bitCount(known.names.size()) == 1;
      }
      if (weighsMore) {
        weigh(directory, known);
      }
    }
    changed(directory);
  }

  /**
   * Increments the change counter. Must be called last, because a concurrent listing may have seen
   * the previous state.
   */
  private void changed(InodeId directory) {
    changes.incrementAndGet(stripe(directory));
  }

  /**
   * Records a rename. Atomic within one directory, so that a concurrent listing sees one of the two
   * names.
   */
  void renamed(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName, Dentry dentry) {
    Directory known = parent.equals(newParent) ? directories.getIfPresent(parent) : null;
    if (known != null) {
      synchronized (known) {
        known.change(newName, dentry);
        known.change(name, null);
      }
      changed(parent);
    } else {
      changed(newParent, newName, dentry);
      changed(parent, name, null);
    }
  }

  /** Invalidates a directory's listing after a change by this mount whose outcome is unknown. */
  void forget(InodeId directory) {
    Directory known = directories.getIfPresent(directory);
    if (known != null) {
      synchronized (known) {
        known.reset(nanoTime.getAsLong());
      }
    }
    changed(directory);
  }

  /** Looks up a name. Returns null on a cache miss. */
  MetadataCache.@Nullable Found find(InodeId directory, ByteString name) {
    Directory known = directories.getIfPresent(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      if (!known.isKnown(directory)) {
        return null;
      }
      Dentry dentry = known.names.get(name);
      return new MetadataCache.Found(
          dentry == null ? null : new InodeId(dentry.getChild()), null, true);
    }
  }

  /**
   * Returns the entries after a name, or null on a cache miss.
   *
   * @param last the directory's last cached attributes, regardless of age
   */
  NamespaceClient.@Nullable Page page(
      InodeId directory, ByteString after, @Nullable Attributes last) {
    Directory known = directories.getIfPresent(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      if (!known.isKnown(directory)
          && !known.isFresh(directory, last, nanoTime.getAsLong(), keptNanos)) {
        return null;
      }
      List<DirectoryEntry> entries = new ArrayList<>();
      for (Map.Entry<ByteString, Dentry> name : known.names.tailMap(after, false).entrySet()) {
        if (entries.size() == MetaClient.LIST_PAGE) {
          return new NamespaceClient.Page(entries, false);
        }
        entries.add(
            DirectoryEntry.newBuilder().setName(name.getKey()).setDentry(name.getValue()).build());
      }
      return new NamespaceClient.Page(entries, true);
    }
  }

  /** Invalidates all cached listings. */
  void forgetAll() {
    directories.invalidateAll();
  }
}
