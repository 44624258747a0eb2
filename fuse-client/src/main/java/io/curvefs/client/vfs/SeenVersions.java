package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.github.benmanes.caffeine.cache.RemovalCause;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which data version of each file the kernel may have cached, separately for its length and
 * its pages. This mount's writes pass through the kernel's caches and do not make them stale;
 * writes by other mounts do. Thread-safe.
 */
final class SeenVersions implements ContentListener {
  private static final long NONE = -1;

  /** About 130 bytes of heap each. */
  private final Cache<InodeId, Seen> seen;

  private volatile @Nullable StalePages stalePages;

  /**
   * Creates a tracker.
   *
   * @param filesMax the maximum number of files tracked; the kernel keeps no pages of untracked
   *     files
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
   * Registers the listener for stale pages, for a kernel that from now on caches pages without
   * opening files.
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

  /** The data versions of the length and the pages that the kernel has cached. */
  private record Seen(long length, long pages) {
    static final Seen NOTHING = new Seen(NONE, NONE);
  }

  /** Records attributes that are about to be returned to the kernel. */
  void shown(Attributes attributes) {
    if (!attributes.isRegular()) {
      return;
    }
    long version = attributes.dataVersion();
    @Nullable Seen known = seen.getIfPresent(attributes.id());
    if (known != null
        && known.length == version
        && (known.pages == NONE || known.pages == version)) {
      return; // unchanged, as for most entries of a listing
    }
    if (known == null
        && seen.asMap().putIfAbsent(attributes.id(), new Seen(version, NONE)) == null) {
      return; // fast path, taken for each entry of a first listing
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

  /** Records that pages of a file are returned to the kernel without an open. */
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

  /** Whether the kernel has cached the length in these attributes. */
  boolean hasLength(Attributes attributes) {
    return orNothing(seen.getIfPresent(attributes.id())).length == attributes.dataVersion();
  }

  /** The validity of the kernel's cached length and pages at an open. */
  record Caches(boolean lengthIsCurrent, boolean pagesAreCurrent) {}

  /**
   * Records an open at this version. The kernel drops older pages only when it receives the
   * response, so other opens must not keep pages until {@link #used} is called.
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

  /**
   * Records the first use of a handle opened at this version, which proves that the kernel has
   * dropped older pages.
   */
  void used(InodeId inode, long version) {
    seen.asMap()
        .computeIfPresent(
            inode,
            (id, before) -> before.pages == NONE ? new Seen(before.length, version) : before);
  }

  /** Whether everything the kernel may have cached of a file is at this version or later. */
  boolean isCurrent(Attributes attributes) {
    Seen known = orNothing(seen.getIfPresent(attributes.id()));
    return known.length >= attributes.dataVersion() && known.pages >= attributes.dataVersion();
  }

  /**
   * Records that the kernel dropped a file's pages and attributes while the file was at this
   * version.
   */
  void dropped(Attributes attributes) {
    long version = attributes.dataVersion();
    seen.asMap().compute(attributes.id(), (id, before) -> new Seen(version, version));
  }

  /** Treats everything that the kernel has cached as stale. */
  void forgetAll() {
    seen.invalidateAll();
  }
}
