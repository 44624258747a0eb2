package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * Which version of each file the asking side (the kernel) may hold in its own caches: its length,
 * and its pages. What this mount writes passes through those caches, so it does not make them
 * stale; what another mount writes does. Thread-safe.
 */
final class SeenVersions implements ContentListener {
  private static final long NONE = -1;

  /** About 130 bytes of heap each. */
  private final Cache<InodeId, Seen> seen;

  private volatile @Nullable StalePages stalePages;

  /**
   * @param filesMax how many are remembered: of others no page is kept
   */
  SeenVersions(int filesMax) {
    this.seen =
        Caffeine.newBuilder()
            .maximumSize(filesMax)
            .executor(Runnable::run)
            .removalListener(this::forgotten)
            .build();
  }

  /**
   * From now on the asking side keeps pages without opening files: it has to be told which are
   * stale.
   */
  void tell(StalePages told) {
    stalePages = told;
  }

  private void forgotten(@Nullable InodeId inode, @Nullable Seen last, RemovalCause cause) {
    if (cause != RemovalCause.REPLACED && inode != null && last != null && last.pages != NONE) {
      tellStale(inode);
    }
  }

  private void tellStale(InodeId inode) {
    StalePages told = stalePages;
    if (told != null) {
      told.stale(inode);
    }
  }

  /** The data versions of the length and of the pages that the kernel has. */
  private record Seen(long length, long pages) {
    static final Seen NOTHING = new Seen(NONE, NONE);
  }

  /** The attributes are about to be handed out. */
  void shown(Attributes attributes) {
    if (!attributes.isRegular()) {
      return;
    }
    long version = attributes.dataVersion();
    @Nullable Seen known = seen.getIfPresent(attributes.id());
    if (known != null
        && known.length == version
        && (known.pages == NONE || known.pages == version)) {
      return; // nothing is new, as with most names of a listing
    }
    if (known == null
        && seen.asMap().putIfAbsent(attributes.id(), new Seen(version, NONE)) == null) {
      return; // as each name of a new listing: cheaper than what follows
    }
    boolean[] stale = {false};
    seen.asMap()
        .compute(
            attributes.id(),
            (id, s) -> {
              Seen before = orNothing(s);
              stale[0] = stalePages != null && before.pages != NONE && before.pages != version;
              return new Seen(version, stale[0] ? version : before.pages);
            });
    if (stale[0]) {
      tellStale(attributes.id());
    }
  }

  /** A file's pages are handed out to an asking side that has not opened it. */
  void read(Attributes attributes) {
    @Nullable Seen known = seen.getIfPresent(attributes.id());
    if (known != null && known.pages != NONE) {
      return;
    }
    seen.asMap()
        .compute(
            attributes.id(),
            (id, s) -> {
              Seen before = orNothing(s);
              return before.pages != NONE
                  ? before
                  : new Seen(before.length, attributes.dataVersion());
            });
  }

  private static Seen orNothing(@Nullable Seen before) {
    return before == null ? Seen.NOTHING : before;
  }

  @Override
  public void changedHere(InodeId inode, long dataVersion) {
    seen.asMap()
        .computeIfPresent(
            inode,
            (id, before) ->
                new Seen(
                    before.length == dataVersion - 1 ? dataVersion : before.length,
                    before.pages == dataVersion - 1 ? dataVersion : before.pages));
  }

  @Override
  public void lostHere(InodeId inode) {
    seen.invalidate(inode);
  }

  /** Whether the kernel has the length that these attributes show. */
  boolean hasLength(Attributes attributes) {
    return orNothing(seen.getIfPresent(attributes.id())).length == attributes.dataVersion();
  }

  /** What an open finds of the caches. */
  record Caches(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /**
   * The file is opened at this version. Older pages are dropped when the asking side has the
   * answer, so that other opens keep none until {@link #used}.
   */
  Caches opened(Attributes attributes) {
    long version = attributes.dataVersion();
    Seen[] found = {Seen.NOTHING};
    seen.asMap()
        .compute(
            attributes.id(),
            (id, s) -> {
              Seen before = orNothing(s);
              found[0] = before;
              return before.pages >= version ? before : new Seen(before.length, NONE);
            });
    return new Caches(found[0].length == version, found[0].pages >= version);
  }

  /** Whoever opened the file at this version uses it: there are no pages of older ones any more. */
  void used(InodeId inode, long version) {
    seen.asMap()
        .computeIfPresent(
            inode,
            (id, before) -> before.pages == NONE ? new Seen(before.length, version) : before);
  }

  /** Whether all that the asking side may have of a file is of this version, or a later one. */
  boolean isCurrent(Attributes attributes) {
    Seen known = orNothing(seen.getIfPresent(attributes.id()));
    return known.length >= attributes.dataVersion() && known.pages >= attributes.dataVersion();
  }

  /** The asking side has dropped the pages and attributes of a file when it had this version. */
  void dropped(Attributes attributes) {
    long version = attributes.dataVersion();
    seen.asMap().compute(attributes.id(), (id, before) -> new Seen(version, version));
  }

  /** Nothing cached counts any more. */
  void forgetAll() {
    seen.invalidateAll();
  }
}
